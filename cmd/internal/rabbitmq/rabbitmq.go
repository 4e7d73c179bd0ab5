// Package rabbitmq reads the configuration of a RabbitMQ node, from its files and environment
// variables, and translates it into Warren's settings. It lets a container that was configured for
// RabbitMQ run Warren unchanged.
//
// Keys: https://www.rabbitmq.com/docs/configure. A key that changes what clients see is honoured or
// refused; see rules.
package rabbitmq

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"warren/node/defaults"
)

// Lookup returns the value of an environment variable, as os.LookupEnv does.
type Lookup func(name string) (value string, set bool)

// A Config is what a RabbitMQ configuration means for Warren.
type Config struct {
	Settings map[string]Value // by the name of Warren's flag, without dashes
	Notes    Notes
	// SeedPeers are set for a node that forms a cluster alone, unless one of them has a cluster.
	SeedPeers     []string
	VHostDefaults defaults.Set // of default_users, default_policies and default_limits
}

// Notes name the keys, variables and plugins that were not translated.
type Notes struct {
	Unneeded []string  // they only tune RabbitMQ's internals; sorted
	Missing  []Missing // sorted by Effect
}

// Missing are keys that ask for something that Warren does not do.
type Missing struct {
	Effect string   // what an operator has to know
	Keys   []string // sorted
}

// A Value is the text of a setting, in Warren's syntax, and where it came from.
type Value struct{ Text, Origin string }

// The ports that RabbitMQ's configuration can change, and the port between Warren's nodes, which it
// cannot.
const (
	amqpPort  = "5672"
	amqpsPort = "5671"
	mqttPort  = "1883"
	mqttsPort = "8883"

	webMQTTPort  = "15675"
	webMQTTSPort = "15676"
	httpPort     = "15672"
	httpsPort    = "15671"
	metricsPort  = "15692"
	clusterPort  = "7900"
)

// Read reads the configuration in dir, usually /etc/rabbitmq, and the RABBITMQ_* variables. A
// missing file is an error only if a variable names it. Variables win over files, advanced.config
// over rabbitmq.conf, and later files of conf.d over earlier ones.
func Read(dir string, env Lookup) (Config, error) {
	env, skipped, err := withEnvFile(dir, env)
	if err != nil {
		return Config{}, err
	}
	env = withBitnami(env)
	t := newTranslation(env)
	for _, line := range skipped {
		t.warn(line, noShell)
	}
	entries, err := t.files(dir)
	if err != nil {
		return Config{}, err
	}
	bitnami, err := t.bitnami()
	if err != nil {
		return Config{}, err
	}
	if isBitnami(env) {
		const origin = "default of Bitnami's image"
		t.settings["default-user"], t.settings["default-pass"] = Value{bitnamiUser, origin}, Value{bitnamiPassword, origin}
	}
	entries = slices.Concat(tlsVariables(env), entries, bitnami,
		t.arguments("RABBITMQ_SERVER_ERL_ARGS"), t.arguments("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"), t.arguments("RABBITMQ_SERVER_START_ARGS"))
	for _, e := range withPeerDefaults(effective(entries)) {
		if err := t.key(e); err != nil {
			return Config{}, fmt.Errorf("%s: %s: %w", e.origin, e, err)
		}
	}
	if err := t.variables(); err != nil {
		return Config{}, err
	}
	for _, name := range MissingPlugins(enabledPlugins(dir, env)) {
		t.missingPlugin(name)
	}
	if err := t.finish(); err != nil {
		return Config{}, err
	}
	if len(t.refused) > 0 {
		return Config{}, fmt.Errorf("unsupported settings (docs/compose.md lists all keys):\n  %s", strings.Join(t.refused, "\n  "))
	}
	return Config{Settings: t.settings, Notes: t.notes(), SeedPeers: t.seedPeers, VHostDefaults: t.vhostDefaults()}, nil
}

// legacyListener is the old form of management.tcp, or with "ssl = true" of management.ssl.
const legacyListener = "management.listener."

// effective renames legacy keys, and drops entries that a later one overrides.
func effective(entries []entry) []entry {
	family := "management.tcp."
	for _, e := range entries {
		if e.key == legacyListener+"ssl" {
			family = map[bool]string{true: "management.ssl.", false: "management.tcp."}[e.value == "true"]
		}
	}
	var all []entry
	seen := map[string]bool{}
	for _, e := range slices.Backward(entries) {
		if name, ok := strings.CutPrefix(e.key, legacyListener); ok {
			if name == "ssl" || strings.HasPrefix(name, "ssl_opts") && (name == "ssl_opts" || family == "management.tcp.") {
				continue
			}
			e.key = family + strings.TrimPrefix(strings.TrimPrefix(name, "ssl_opts."), "server.")
		}
		if !seen[e.key] {
			seen[e.key] = true
			all = append(all, e)
		}
	}
	slices.Reverse(all)
	return all
}

// An entry is one key of a configuration file.
type entry struct{ key, value, origin string }

// String omits values that may be passwords.
func (e entry) String() string {
	if strings.Contains(e.key, "pass") || strings.HasPrefix(e.key, usersKey) {
		return e.key
	}
	return e.key + " = " + e.value
}

// files returns the entries of all files, in the order in which they apply.
func (t *translation) files(dir string) ([]entry, error) {
	main, named := t.env("RABBITMQ_CONFIG_FILE")
	main = cmp.Or(main, filepath.Join(dir, "rabbitmq"))
	var all []entry
	// The variable may name the file with or without its extension, and in the old format.
	for _, name := range slices.Compact([]string{withExtension(main, ".conf"), withExtension(main, ".config")}) {
		entries, err := t.readFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		named = false
		all = append(all, entries...)
	}
	if named {
		return nil, fmt.Errorf("RABBITMQ_CONFIG_FILE: no file %s", withExtension(main, ".conf"))
	}
	parts, named := t.env("RABBITMQ_CONFIG_FILES")
	parts = cmp.Or(parts, filepath.Join(dir, "conf.d"))
	if info, err := os.Stat(parts); err == nil && info.IsDir() {
		parts = filepath.Join(parts, "*.conf")
	}
	names, err := filepath.Glob(parts) // sorted
	if err != nil || named && len(names) == 0 {
		return nil, fmt.Errorf("RABBITMQ_CONFIG_FILES: no file matches %s", parts)
	}
	names = append(names, bitnamiFiles("rabbitmq.conf", "custom.conf", "advanced.config")...)
	advanced, named := t.env("RABBITMQ_ADVANCED_CONFIG_FILE")
	advanced = withExtension(cmp.Or(advanced, filepath.Join(dir, "advanced")), ".config")
	if _, err := os.Stat(advanced); err == nil || named {
		names = append(names, advanced)
	}
	for _, name := range names {
		entries, err := t.readFile(name)
		if err != nil {
			return nil, err
		}
		all = append(all, entries...)
	}
	return all, nil
}

func withExtension(name, extension string) string {
	if ext := filepath.Ext(name); ext == ".conf" || ext == ".config" {
		return name
	}
	return name + extension
}

func (t *translation) readFile(name string) ([]entry, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if filepath.Ext(name) == ".config" {
		return parseTerms(name, string(text))
	}
	entries, err := parseConf(name, string(text))
	for i, e := range entries {
		entries[i].value = reference.ReplaceAllStringFunc(e.value, func(match string) string {
			value, set := t.env(match[2 : len(match)-1])
			if !set {
				t.refuse(e, "the variable in "+match+" is not set")
			}
			return value
		})
	}
	return entries, err
}

// reference matches $(NAME), which stands for an environment variable.
var reference = regexp.MustCompile(`\$\([\w.]+\)`)

// parseConf reads "key = value" lines. A # begins a comment, unless it is inside single quotes.
func parseConf(name, text string) ([]entry, error) {
	var all []entry
	n := 0
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok {
			return nil, fmt.Errorf("%s:%d: expected key = value", name, n)
		}
		value = strings.TrimSpace(value)
		if quoted, isQuoted := strings.CutPrefix(value, "'"); isQuoted {
			if value, _, ok = strings.Cut(quoted, "'"); !ok {
				return nil, fmt.Errorf("%s:%d: quotes do not match", name, n)
			}
		} else if comment := strings.IndexByte(value, '#'); comment >= 0 {
			value = strings.TrimSpace(value[:comment])
		}
		all = append(all, entry{strings.TrimSpace(key), value, fmt.Sprintf("%s:%d", name, n)})
	}
	return all, nil
}

// secretOf derives a cluster secret from an Erlang cookie, which may be too short to be one.
func secretOf(cookie string) string {
	sum := sha256.Sum256([]byte("warren cluster secret from Erlang cookie\x00" + cookie))
	return hex.EncodeToString(sum[:])
}
