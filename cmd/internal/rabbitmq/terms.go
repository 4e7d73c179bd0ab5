package rabbitmq

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// parseTerms reads the Erlang terms of an advanced.config or an old rabbitmq.config,
// [{application, [{key, value}, ...]}, ...]., into the keys of a rabbitmq.conf.
func parseTerms(name, text string) ([]entry, error) {
	p := parser{rest: text}
	root, err := p.term(0)
	if err == nil && !p.next('.') {
		err = errors.New("expected a dot at the end")
	}
	if err != nil {
		line := 1 + strings.Count(text[:len(text)-len(p.rest)], "\n")
		return nil, fmt.Errorf("%s:%d: %w", name, line, err)
	}
	var all []entry
	for _, app := range root.items {
		if len(app.items) != 2 {
			continue
		}
		// Other applications are Erlang's libraries. Shovels connect with amqp_client.
		if text := app.items[0].text; !strings.HasPrefix(text, "rabbit") && text != "amqp_client" {
			all = append(all, entry{key: "application " + text, origin: name})
			continue
		}
		for _, pair := range app.items[1].items {
			if len(pair.items) == 2 {
				all = append(all, flatten(app.items[0].text, pair.items[0].text, pair.items[1], name)...)
			}
		}
	}
	return all, nil
}

// parseArguments reads "key value key value", whose values are terms.
func parseArguments(app, text, origin string) (all []entry, err error) {
	p := parser{rest: text}
	for p.skip(); p.rest != ""; p.skip() {
		key, err := p.word()
		if err != nil {
			return nil, err
		}
		value, err := p.term(0)
		if err != nil {
			return nil, err
		}
		all = append(all, flatten(app, key.text, value, origin)...)
	}
	return all, nil
}

// flatten turns a pair into entries. Keys of the application "rabbit" have no prefix in
// rabbitmq.conf; those of a plugin begin with its name.
func flatten(app, key string, value term, origin string) []entry {
	prefix := ""
	if app != "rabbit" {
		prefix = strings.TrimPrefix(app, "rabbitmq_") + "."
	}
	one := func(k, v string) []entry { return []entry{{confName.Replace(prefix + k), v, origin}} }
	switch key {
	case "tcp_listeners", "ssl_listeners":
		kind := strings.TrimSuffix(key, "_listeners")
		all := one("listeners."+kind, "none")
		for i, l := range value.items {
			address := l.text
			if len(l.items) == 2 {
				address = l.items[0].String() + ":" + l.items[1].text
			}
			all = append(all, one(fmt.Sprintf("listeners.%s.%d", kind, i+1), address)...)
		}
		return all
	case "loopback_users":
		all := one(key, "none")
		for _, u := range value.items {
			all = append(all, one(key+"."+u.text, "true")...)
		}
		return all
	case "default_user_tags":
		all := one(key+".administrator", "false")
		for _, tag := range value.items {
			all = append(all, one(key+"."+tag.text, "true")...)
		}
		return all
	case "cluster_nodes": // {[rabbit@a, rabbit@b], disc}, or only the list
		if value.kind == '{' && len(value.items) > 0 {
			value = value.items[0]
		}
		key = "cluster_formation.classic_config.nodes"
	case "vm_memory_high_watermark", "disk_free_limit":
		if len(value.items) == 2 { // {absolute, "2GB"}, {mem_relative, 1.5}
			return one(key+"."+strings.TrimPrefix(value.items[0].text, "mem_"), value.items[1].text)
		}
		if key == "disk_free_limit" {
			return one(key+".absolute", value.text)
		}
		return one(key+".relative", value.text)
	}
	if value.kind != '[' {
		return one(key, value.String())
	}
	var all []entry
	for i, item := range value.items { // options, like {verify, verify_peer}, or plain values
		name := strconv.Itoa(i + 1)
		if item.kind == '{' && len(item.items) == 2 && key != "auth_backends" {
			name, item = item.items[0].text, item.items[1]
		}
		all = append(all, flatten(app, key+"."+name, item, origin)...)
	}
	return all
}

// confName translates the names that differ between advanced.config and rabbitmq.conf.
var confName = strings.NewReplacer(
	".tcp_config.cowboy_opts.", ".tcp.", ".ssl_config.cowboy_opts.", ".ssl.", ".listener.cowboy_opts.", ".listener.",
	".tcp_config.", ".tcp.", ".ssl_config.", ".ssl.", "formation.peer_discovery_k8s.", "formation.k8s.", "formation.peer_discovery_dns.", "formation.dns.",
	"definitions.local_path", "definitions.local.path", ".cors_allow_origins", ".cors.allow_origins",
	".cors_max_age", ".cors.max_age", ".content_security_policy", ".csp.policy", ".max_http_body_size", ".http.max_body_size",
	"permit_deprecated_features.", "deprecated_features.permit.",
)

// String returns a term as a value of rabbitmq.conf. A tuple is an IPv4 address, an encrypted value,
// or its items with commas.
func (t term) String() string {
	if t.kind == 0 {
		return t.text
	}
	var items []string
	for _, item := range t.items {
		items = append(items, item.String())
	}
	switch {
	case len(items) == 4:
		return strings.Join(items, ".")
	case len(items) == 2 && items[0] == "encrypted":
		return strings.Join(items, ":")
	}
	return strings.Join(items, ",")
}

// A term is a list ('['), a tuple ('{') or anything else (0), as text.
type term struct {
	kind  byte
	items []term
	text  string
}

const maxDepth = 32

type parser struct{ rest string }

// skip drops blanks and comments.
func (p *parser) skip() {
	for {
		p.rest = strings.TrimLeft(p.rest, " \t\r\n")
		if !strings.HasPrefix(p.rest, "%") {
			return
		}
		_, p.rest, _ = strings.Cut(p.rest, "\n")
	}
}

// next consumes c if it comes next.
func (p *parser) next(c byte) bool {
	p.skip()
	if p.rest == "" || p.rest[0] != c {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *parser) term(depth int) (term, error) {
	if depth > maxDepth {
		return term{}, errors.New("nested too deeply")
	}
	for _, pair := range []string{"[]", "{}"} {
		if !p.next(pair[0]) {
			continue
		}
		t := term{kind: pair[0]}
		for !p.next(pair[1]) {
			if len(t.items) > 0 && !p.next(',') {
				return term{}, fmt.Errorf("expected , or %c", pair[1])
			}
			item, err := p.term(depth + 1)
			if err != nil {
				return term{}, err
			}
			t.items = append(t.items, item)
		}
		return t, nil
	}
	if binary, ok := strings.CutPrefix(p.rest, "<<"); ok {
		p.rest = binary
		t, err := p.term(depth + 1)
		if err != nil {
			return term{}, err
		}
		p.skip()
		if p.rest, ok = strings.CutPrefix(p.rest, ">>"); !ok {
			return term{}, errors.New("expected >>")
		}
		return t, nil
	}
	return p.word()
}

// word reads an atom, a number or a string.
func (p *parser) word() (term, error) {
	p.skip()
	if p.rest == "" {
		return term{}, errors.New("unexpected end")
	}
	if q := p.rest[0]; q == '"' || q == '\'' {
		for i := 1; i < len(p.rest); i++ {
			switch p.rest[i] {
			case '\\':
				i++
			case q:
				quoted := p.rest[1:i]
				p.rest = p.rest[i+1:]
				if text, err := strconv.Unquote(`"` + strings.ReplaceAll(quoted, `\'`, `'`) + `"`); err == nil {
					quoted = text
				}
				return term{text: quoted}, nil
			}
		}
		return term{}, errors.New("quotes do not match")
	}
	end := strings.IndexFunc(p.rest, func(r rune) bool { return strings.ContainsRune(" \t\r\n,[]{}<>%\"'", r) })
	if end < 0 {
		end = len(p.rest)
	}
	text := p.rest[:end]
	if trimmed := strings.TrimSuffix(text, "."); trimmed != text { // the final dot, not a number's
		text, end = trimmed, end-1
	}
	if text == "" {
		return term{}, fmt.Errorf("unexpected %q", p.rest[0])
	}
	p.rest = p.rest[end:]
	return term{text: text}, nil
}
