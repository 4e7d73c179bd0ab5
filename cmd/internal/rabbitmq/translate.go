package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"warren/node/alarm"
)

// A translation collects settings while the keys are read.
type translation struct {
	env       Lookup
	settings  map[string]Value
	seedPeers []string

	unneeded []string
	warned   map[string][]string // keys by effect
	refused  []string            // a sentence for each key

	// These are for finish.
	kept       map[string]string // by key
	nodes      []string          // of cluster_formation.classic_config
	listeners  map[string]string // addresses by flag
	tls        map[tlsOption][]entry
	vhostRules map[string]*vhostRule // by the key without its field
}

func newTranslation(env Lookup) *translation {
	return &translation{
		env: env, settings: map[string]Value{}, warned: map[string][]string{}, kept: map[string]string{},
		listeners: map[string]string{}, tls: map[tlsOption][]entry{}, vhostRules: map[string]*vhostRule{},
	}
}

// key applies one entry.
func (t *translation) key(e entry) (err error) {
	r, part := find(e.key)
	switch {
	case r == nil:
		t.refuse(e, unknownKey)
	case r.tunes != "":
		t.unneeded = append(t.unneeded, e.key)
	case strings.HasPrefix(e.value, "encrypted:") && r.effect == "":
		t.refuse(e, encrypted)
	case r.apply != nil:
		return r.apply(t, part, e)
	case r.convert != nil:
		e.value, err = r.convert(e.value)
		fallthrough
	case r.flag != "":
		t.setFrom(r.flag, e.value, e)
	case slices.Contains(strings.Fields(r.same), e.value):
		return keep(t, part, e)
	case r.refuse != "" && r.same != "":
		t.refuse(entry{key: e.String(), origin: e.origin}, r.refuse)
	case r.refuse != "":
		t.refuse(e, r.refuse)
	default:
		t.warn(e.key, r.effect)
	}
	return err
}

func (t *translation) setFrom(flag, text string, e entry) {
	t.settings[flag] = Value{text, e.origin + ": " + e.key}
}

// keep saves a value for finish.
func keep(t *translation, _ string, e entry) error {
	t.kept[e.key] = e.value
	return nil
}

func (t *translation) warn(key, effect string) { t.warned[effect] = append(t.warned[effect], key) }

// refuse does not show the value, which may be a secret.
func (t *translation) refuse(e entry, reason string) {
	t.refused = append(t.refused, fmt.Sprintf("%s: %s: %s", e.origin, e.key, reason))
}

func (t *translation) notes() Notes {
	sorted := func(keys []string) []string {
		slices.Sort(keys)
		return slices.Compact(keys)
	}
	n := Notes{Unneeded: sorted(t.unneeded)}
	for _, effect := range slices.Sorted(maps.Keys(t.warned)) {
		n.Missing = append(n.Missing, Missing{effect, sorted(t.warned[effect])})
	}
	return n
}

// listener sets an address from 5672, 127.0.0.1:5672 or "none".
func listener(flag, usual string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		address := e.value
		switch i := strings.LastIndexByte(address, ':'); {
		case address == "none" && flag == "amqp-addr":
			address = net.JoinHostPort("127.0.0.1", usual) // the node's own tools use it; nothing else reaches it
		case address == "none":
			address = ""
		case i < 0:
			address = ":" + address
		default:
			address = net.JoinHostPort(strings.Trim(address[:i], "[]"), address[i+1:])
		}
		if e.value == "none" || strings.HasPrefix(e.origin, envPrefix+"SSL") { // other keys replace these
			delete(t.listeners, flag)
		} else {
			address = t.mergeListeners(t.listeners[flag], address, e)
			t.listeners[flag] = address
		}
		t.setFrom(flag, address, e)
		return nil
	}
}

// mergeListeners returns one address for two listeners of a kind. The first may be empty.
func (t *translation) mergeListeners(first, second string, e entry) string {
	if first == "" || first == second {
		return second
	}
	host1, port1, _ := net.SplitHostPort(first)
	host2, port2, _ := net.SplitHostPort(second)
	ip1, ip2 := net.ParseIP(cmp.Or(host1, "::")), net.ParseIP(cmp.Or(host2, "::"))
	switch {
	case port1 == port2 && (ip1.IsUnspecified() || ip2.IsUnspecified()):
		return ":" + port1
	case port1 == port2 && ip1.IsLoopback() && ip2.IsLoopback():
		t.warn(e.key, oneLoopback)
	default:
		t.refuse(e, oneListener)
	}
	return first
}

// port and host set the two parts of an address, in either order.
func port(flag string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		before, _, _ := net.SplitHostPort(t.settings[flag].Text)
		t.setFrom(flag, net.JoinHostPort(before, e.value), e)
		return nil
	}
}

func host(flag, usual string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		_, before, _ := net.SplitHostPort(t.settings[flag].Text)
		t.setFrom(flag, net.JoinHostPort(e.value, cmp.Or(before, usual)), e)
		return nil
	}
}

// add appends an item to the list of a flag.
func (t *translation) add(flag, item string, e entry) {
	t.setFrom(flag, strings.Trim(t.settings[flag].Text+","+item, ","), e)
}

func mechanism(t *translation, _ string, e entry) error {
	t.add("auth-mechanisms", e.value, e)
	return nil
}

// userTag reads "default_user_tags.TAG = true". Any such key replaces the default tags.
func userTag(t *translation, tag string, e entry) error {
	if e.value == "false" {
		tag = ""
	} else if e.value != "true" {
		return errors.New("must be true or false")
	}
	t.add("default-user-tags", tag, e)
	return nil
}

func clusterNode(t *translation, _ string, e entry) error {
	if !slices.Contains(t.nodes, e.value) {
		t.nodes = append(t.nodes, e.value)
	}
	return nil
}

func withClusterPort(name string) (string, error) { return net.JoinHostPort(name, clusterPort), nil }

// loopbackUsers reads "loopback_users = none" and "loopback_users.NAME = true".
func loopbackUsers(t *translation, name string, e entry) error {
	before, set := t.settings["loopback-users"]
	users := strings.Split(before.Text, ",")
	if !set {
		users = []string{"guest"}
	}
	users = slices.DeleteFunc(users, func(u string) bool { return u == "" || u == name })
	switch {
	case e.key == "loopback_users" && e.value == "none":
		users = nil
	case e.key == "loopback_users":
		users = []string{e.value}
	case e.value == "true":
		users = append(users, name)
	}
	t.setFrom("loopback-users", strings.Join(users, ","), e)
	return nil
}

// proxyProtocol adds a port to those that accept a PROXY header, or removes it.
func proxyProtocol(port string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		ports := strings.Split(t.settings["proxy-protocol"].Text, ",")
		ports = slices.DeleteFunc(ports, func(p string) bool { return p == "" || p == port })
		if e.value == "true" {
			ports = append(ports, port)
		} else if e.value != "false" {
			return errors.New("must be true or false")
		}
		t.setFrom("proxy-protocol", strings.Join(ports, ","), e)
		return nil
	}
}

func logFormat(t *translation, _ string, e entry) error {
	if e.value != "json" {
		return nil // text is the default
	}
	t.setFrom("log-format", "json", e)
	return nil
}

func unit(suffix string) func(string) (string, error) {
	return func(s string) (string, error) {
		if n, err := strconv.Atoi(s); err != nil || n < 0 {
			return "", errors.New("must be a whole number")
		}
		return s + suffix, nil
	}
}

// mqttExpiry reads a number of some unit, or infinity.
func mqttExpiry(suffix string) func(string) (string, error) {
	return func(s string) (string, error) {
		switch s {
		case "infinity", "undefined":
			return "0", nil
		case "0": // Warren's 0 is infinity
			return "", errors.New("must be at least one second")
		}
		return unit(suffix)(s)
	}
}

// channelMax replaces 0, which is no limit, with the protocol's limit.
func channelMax(s string) (string, error) {
	if s == "0" {
		return "65535", nil
	}
	return s, nil
}

// prefetch reads {false, N}. With true, the limit would be the channel's.
func prefetch(s string) (string, error) {
	n, ok := strings.CutPrefix(s, "false,")
	if !ok {
		return "", errors.New("must be {false, N}: the default applies to each consumer")
	}
	return n, nil
}

// queueType also reads the names of RabbitMQ's modules, such as rabbit_quorum_queue.
func queueType(s string) (string, error) {
	return strings.TrimSuffix(strings.TrimPrefix(s, "rabbit_"), "_queue"), nil
}

// consumerTimeout reads milliseconds. advanced.config may say that there is no timeout.
func consumerTimeout(s string) (string, error) {
	if s == "undefined" || s == "infinity" || s == "false" {
		return "0", nil
	}
	if _, err := strconv.ParseUint(s, 10, 62); err != nil {
		return "", errors.New("must be a number of milliseconds")
	}
	return s + "ms", nil
}

// partOfMemory reads a size that RabbitMQ gives as a multiple of the memory.
func partOfMemory(s string) (string, error) {
	part, err := strconv.ParseFloat(s, 64)
	memory := alarm.Available(os.DirFS("/"))
	switch {
	case err != nil || !(part >= 0 && part < 1000):
		return "", errors.New("must be a number, like 1.5")
	case memory == 0:
		return "", errors.New("the size of the memory is unknown: use disk_free_limit.absolute")
	}
	return strconv.FormatInt(int64(part*float64(memory)), 10), nil
}

func unlessNone(s string) (string, error) {
	if s == "none" {
		return "", nil
	}
	return s, nil
}

func zeroIfInfinite(s string) (string, error) {
	if s == "infinity" {
		return "0", nil
	}
	return s, nil
}

// maxMessage is the largest --max-message-size, in bytes. The default of RabbitMQ 3 is above it.
const maxMessage = 40 << 20

func messageSize(t *translation, _ string, e entry) error {
	n, err := strconv.Atoi(e.value)
	if err != nil {
		return errors.New("must be a number of bytes")
	}
	if n > maxMessage {
		t.warn(e.key, largeMessage)
	}
	t.setFrom("max-message-size", strconv.Itoa(min(n, maxMessage)), e)
	return nil
}

// size translates RabbitMQ's units, of which k, M and G are powers of 1024.
func size(s string) (string, error) {
	number := strings.TrimRight(s, "kKMGTPiBb ")
	switch suffix := strings.ToUpper(strings.TrimSpace(s[len(number):])); suffix {
	case "", "B":
		return number, nil
	case "K", "M", "G", "T", "KI", "MI", "GI", "TI", "KIB", "MIB", "GIB", "TIB":
		return number + suffix[:1] + "iB", nil
	case "KB":
		return number + "kB", nil
	case "MB", "GB", "TB":
		return number + suffix, nil
	}
	return "", errors.New("must be a size, like 2GB")
}

func logLevel(s string) (string, error) {
	switch s {
	case "debug", "info", "error":
		return s, nil
	case "notice":
		return "info", nil
	case "warning":
		return "warn", nil
	case "critical", "alert", "emergency", "none":
		return "error", nil
	}
	return "", fmt.Errorf("%q is not a log level", s)
}

// variables applies the RABBITMQ_* variables.
func (t *translation) variables() error {
	set := func(name, flag string, convert func(string) (string, error)) error {
		text, ok := t.env(name)
		if !ok || text == "" {
			return nil
		}
		if convert != nil {
			var err error
			if text, err = convert(text); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		t.settings[flag] = Value{text, name}
		return nil
	}
	address := func(string) (string, error) {
		ip, _ := t.env("RABBITMQ_NODE_IP_ADDRESS")
		port, _ := t.env("RABBITMQ_NODE_PORT")
		return net.JoinHostPort(ip, cmp.Or(port, amqpPort)), nil
	}
	return errors.Join(
		set("RABBITMQ_NODENAME", "node-name", nil),
		set("RABBITMQ_NODE_PORT", "amqp-addr", address),
		set("RABBITMQ_NODE_IP_ADDRESS", "amqp-addr", address),
		set("RABBITMQ_DEFAULT_VHOST", "default-vhost", nil),
		set("RABBITMQ_DEFAULT_USER", "default-user", nil),
		set("RABBITMQ_DEFAULT_PASS", "default-pass", nil),
		set("RABBITMQ_DEFAULT_USER_FILE", "default-user", fileContent),
		set("RABBITMQ_DEFAULT_PASS_FILE", "default-pass", fileContent),
		set("RABBITMQ_ERLANG_COOKIE", "cluster-secret", func(cookie string) (string, error) { return secretOf(cookie), nil }),
		set("RABBITMQ_VM_MEMORY_HIGH_WATERMARK", "memory-high-watermark", nil),
	)
}

// tlsVariables are the entries that RabbitMQ's image once made of variables: with a certificate,
// the listener without TLS is closed. Bitnami's image keeps it.
func tlsVariables(env Lookup) []entry {
	var all []entry
	if verify, _ := env("RABBITMQ_SSL_VERIFY"); verify != "" && isBitnami(env) {
		all = append(all, entry{"ssl_options.fail_if_no_peer_cert", "false", "default of Bitnami's image"})
	}
	add := func(variable, key string) {
		if value, _ := env(variable); value != "" {
			if strings.HasSuffix(key, "peer_cert") {
				value = boolean(value)
			}
			all = append(all, entry{key, value, variable})
		}
	}
	for _, v := range []struct{ variable, options string }{{"RABBITMQ_SSL_", "ssl_options."}, {"RABBITMQ_MANAGEMENT_SSL_", "management.ssl."}} {
		for _, name := range []string{"CERTFILE", "KEYFILE", "CACERTFILE", "VERIFY", "FAIL_IF_NO_PEER_CERT", "DEPTH"} {
			add(v.variable+name, v.options+strings.ToLower(name))
		}
	}
	if cert, _ := env("RABBITMQ_SSL_CERTFILE"); cert != "" {
		all = append(all, entry{"listeners.ssl.default", amqpsPort, "RABBITMQ_SSL_CERTFILE"})
		if !isBitnami(env) {
			all = append(all, entry{"listeners.tcp", "none", "RABBITMQ_SSL_CERTFILE"})
		}
	}
	if cert, _ := env("RABBITMQ_MANAGEMENT_SSL_CERTFILE"); cert != "" {
		all = append(all, entry{"management.ssl.port", httpsPort, "RABBITMQ_MANAGEMENT_SSL_CERTFILE"})
	}
	return all
}

// vmFlag matches the start of an argument of the Erlang VM.
var vmFlag = regexp.MustCompile(`\s[-+][a-zA-Z]`)

// arguments reads keys from the command line of the Erlang VM: -rabbit key value key value -kernel
// ...
func (t *translation) arguments(variable string) []entry {
	text, _ := t.env(variable)
	var all []entry
	sections := vmFlag.ReplaceAllStringFunc(" "+text, func(start string) string { return "\x00" + start[1:] })
	for _, section := range strings.Split(sections, "\x00")[1:] {
		flag := strings.Fields(section)[0]
		rest := strings.TrimSpace(section[len(flag):])
		switch entries, err := parseArguments(flag[1:], rest, variable); {
		case flag == "-setcookie":
			t.settings["cluster-secret"] = Value{secretOf(rest), variable}
		case !strings.HasPrefix(flag, "-rabbit"):
			all = append(all, entry{"argument " + flag, rest, variable})
		case err != nil:
			t.refuse(entry{key: flag, origin: variable}, notParsed)
		default:
			all = append(all, entries...)
		}
	}
	return all
}

// DefaultLogin returns the login that RabbitMQ's image gives the first user by variables; empty
// where none is set.
func DefaultLogin(env Lookup) (user, password string) {
	env = toolEnv(env)
	if isBitnami(env) {
		user, password = bitnamiUser, bitnamiPassword
	}
	read := func(name string) string {
		if text, _ := env(name); text != "" {
			return text
		}
		file, _ := env(name + "_FILE")
		text, _ := fileContent(file) // unreadable: as if it was not set
		return text
	}
	return cmp.Or(read("RABBITMQ_DEFAULT_USER"), user), cmp.Or(read("RABBITMQ_DEFAULT_PASS"), password)
}

// NodeName returns the name that variables give the node, or "".
func NodeName(env Lookup) string {
	name, _ := toolEnv(env)("RABBITMQ_NODENAME")
	return name
}

func fileContent(name string) (string, error) {
	b, err := os.ReadFile(name)
	return strings.TrimSpace(string(b)), err
}

// DataDir returns the data directory. It is below RabbitMQ's own directory, because volumes are
// mounted there or above it. Its name does not depend on the host name, which changes with each new
// container.
func DataDir(env Lookup) string { return dataDir(toolEnv(env)) }

func dataDir(env Lookup) string {
	dir, _ := env("RABBITMQ_MNESIA_DIR")
	base, _ := env("RABBITMQ_MNESIA_BASE")
	// The image has no /bitnami, so a volume is mounted there or below. A node never leaves its data.
	volume := filepath.Join(bitnamiVolume, "rabbitmq", "mnesia")
	if !exists(bitnamiVolume) || !exists(filepath.Join(volume, "warren")) && exists(filepath.Join(defaultBase, "warren")) {
		volume = ""
	}
	return filepath.Join(cmp.Or(dir, base, volume, defaultBase), "warren")
}

const defaultBase = "/var/lib/rabbitmq/mnesia"

// memoryKey replaces the memory of which a relative watermark is a part.
const memoryKey = "total_memory_available_override_value"

// defaultWatermark is the same in RabbitMQ and in Warren.
const defaultWatermark = "0.6"

// overrideMemory makes a relative watermark absolute if the configuration states the memory.
func (t *translation) overrideMemory() error {
	part, err := strconv.ParseFloat(cmp.Or(t.settings["memory-high-watermark"].Text, defaultWatermark), 64)
	if t.kept[memoryKey] == "" || err != nil || part > 1 {
		return nil //nolint:nilerr // an absolute watermark is no number
	}
	text, err := size(t.kept[memoryKey])
	number := strings.TrimRight(text, "kKMGTiB")
	memory, perr := strconv.ParseFloat(number, 64)
	if err != nil || perr != nil {
		return fmt.Errorf("%s must be a size, like 2GB", memoryKey)
	}
	if unit := strings.ToUpper(text[len(number):]); unit != "" {
		base := 1000.0
		if strings.Contains(unit, "I") {
			base = 1024
		}
		memory *= math.Pow(base, float64(1+strings.Index("KMGT", unit[:1])))
	}
	t.settings["memory-high-watermark"] = Value{strconv.FormatFloat(part*memory, 'f', 0, 64), memoryKey}
	return nil
}

// cookieFile is where RabbitMQ's image expects the Erlang cookie.
const cookieFile = "/var/lib/rabbitmq/.erlang.cookie"

// finish sets what depends on several keys.
func (t *translation) finish() error {
	t.settings["data-dir"] = Value{dataDir(t.env), "RABBITMQ_MNESIA_DIR"}
	name, set := t.settings["node-name"]
	if !set {
		host, err := os.Hostname()
		if err != nil {
			host = "localhost"
		}
		name = Value{"rabbit@" + host, "host name"}
	}
	if !strings.Contains(name.Text, "@") {
		name.Text += "@localhost"
	}
	t.settings["node-name"] = name
	_, host, _ := strings.Cut(name.Text, "@")

	if nodes := t.nodes; len(nodes) > 1 {
		join := make([]string, len(nodes))
		for i, n := range nodes {
			_, h, _ := strings.Cut(n, "@")
			join[i] = net.JoinHostPort(cmp.Or(h, n), clusterPort)
		}
		const origin = "cluster_formation.classic_config.nodes"
		t.settings["join"] = Value{strings.Join(join, ","), origin}
		t.settings["expect"] = Value{strconv.Itoa(len(nodes)), origin}
	}
	if err := t.discoverPods(host); err != nil {
		return err
	}
	home, _ := t.env("HOME")
	for _, file := range []string{cookieFile, filepath.Join(cmp.Or(home, "/"), filepath.Base(cookieFile))} {
		if cookie, _ := fileContent(file); cookie != "" && t.settings["cluster-secret"].Text == "" { // unreadable: no cookie
			t.settings["cluster-secret"] = Value{secretOf(cookie), file}
		}
	}
	// With a cookie, other nodes may join later. They need the name, which outlives the IP address.
	if (t.settings["join"].Text != "" || t.settings["cluster-secret"].Text != "") && host != "localhost" {
		t.settings["cluster-advertise"] = Value{net.JoinHostPort(host, clusterPort), name.Origin}
	}
	t.finishTLS()
	t.finishAnonymous()
	return errors.Join(t.finishTimeout(), t.overrideMemory())
}

// finishAnonymous follows RabbitMQ, where both protocols log in as anonymous_login_user, and that is
// guest by default.
func (t *translation) finishAnonymous() {
	user, set := t.settings["anonymous-login-user"]
	mechanisms := t.settings["auth-mechanisms"]
	switch {
	case set && user.Text == "":
		t.settings["mqtt-allow-anonymous"] = Value{"false", user.Origin}
		return
	case !set && !strings.Contains(mechanisms.Text, "ANONYMOUS"):
		return
	}
	for _, flag := range []string{"anonymous-login-user", "anonymous-login-pass"} {
		if _, set := t.settings[flag]; !set {
			t.settings[flag] = Value{"guest", "default of RabbitMQ"}
		}
	}
}

// finishTimeout sets Warren's one timeout for logins to the longest of RabbitMQ's three.
func (t *translation) finishTimeout() error {
	const main = "handshake_timeout"
	longest, origin := int64(0), ""
	if t.kept[main] == "" {
		longest = 10_000 // the default of both brokers
	}
	for _, key := range []string{main, "ssl_handshake_timeout", "mqtt.login_timeout"} {
		ms, err := positive(cmp.Or(t.kept[key], "1"))
		if err != nil {
			return fmt.Errorf("%s %w", key, err)
		}
		if ms > longest {
			longest, origin = ms, key
		}
	}
	if origin != "" {
		t.settings["handshake-timeout"] = Value{strconv.FormatInt(longest, 10) + "ms", origin}
	}
	return nil
}
