package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"warren/cmd/internal/rabbitmq"
	"warren/node/suggest"
)

// A flagValue keeps the text of a flag. It checks the text at once, so that the error names the
// flag.
type flagValue struct {
	s    *Setting
	text string
}

func (f *flagValue) Set(text string) error {
	if err := f.s.set(new(Values), text); err != nil {
		return err
	}
	f.text = text
	return nil
}

func (f *flagValue) String() string { return f.text }

// Type is the placeholder of the value in the help text.
func (f *flagValue) Type() string { return f.s.Arg }

// AddFlags adds a flag for every setting, and --config.
func AddFlags(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.String(ConfigFlag, "", "`FILE` of settings, key = value on each line ["+ConfigEnv+"]")
	flags.String(RabbitMQFlag, "", "`DIR` with the configuration of a RabbitMQ node, usually /etc/rabbitmq: read it and the RABBITMQ_* variables too ["+RabbitMQEnv+"]")
	for _, s := range table {
		flags.Var(&flagValue{s: s, text: s.Default}, s.Flag, s.usage())
	}
}

// usage is the text of the setting in --help. pflag adds the default.
func (s *Setting) usage() string {
	return fmt.Sprintf("%s [%s]", s.Meaning, s.Env())
}

// Lookup returns the value of an environment variable, like os.LookupEnv.
type Lookup func(name string) (value string, set bool)

// Load returns the values of all settings. Flags override variables, variables override the file,
// the file overrides RabbitMQ's configuration, and that overrides defaults. Flags must be parsed
// and include those of AddFlags. Errors name the source of a bad value.
func Load(flags *pflag.FlagSet, env Lookup) (Values, error) {
	v, err := loadValues(flags, env)
	name := source(flags, env, ConfigFlag, ConfigEnv)
	if err != nil && filepath.Base(name) == "rabbitmq.conf" && !strings.HasSuffix(err.Error(), rabbitMQHint) {
		err = fmt.Errorf("%w%s", err, rabbitMQHint)
	}
	return v, err
}

const rabbitMQHint = "; to read a rabbitmq.conf, pass its directory to --" + RabbitMQFlag + " instead of --" + ConfigFlag

func loadValues(flags *pflag.FlagSet, env Lookup) (Values, error) {
	file, err := loadFiles(flags, env)
	if err != nil {
		return Values{}, err
	}
	v := Values{AsRabbitMQ: file.rabbitMQ.Settings != nil, RabbitMQ: file.rabbitMQ.Notes, SeedPeers: file.rabbitMQ.SeedPeers, VHostDefaults: file.rabbitMQ.VHostDefaults}
	for _, s := range table {
		text, origin := s.choose(flags, env, file)
		if err := s.set(&v, text); err != nil {
			return Values{}, fmt.Errorf("%s: %s%w", origin, s.shown(text), err)
		}
	}
	if v.ClusterAdvertise != "" && v.ClusterAdvertise == file.rabbitMQ.Settings["cluster-advertise"].Text {
		v.fitAdvertise()
	}
	return v, v.check()
}

// shown returns a value for error messages.
func (s *Setting) shown(text string) string {
	if s.Secret {
		return ""
	}
	return fmt.Sprintf("%q: ", text)
}

// files has the content of the files.
type files struct {
	values   map[*Setting]rabbitmq.Value
	rabbitMQ rabbitmq.Config
}

func loadFiles(flags *pflag.FlagSet, env Lookup) (files, error) {
	all := files{values: map[*Setting]rabbitmq.Value{}}
	if dir := source(flags, env, RabbitMQFlag, RabbitMQEnv); dir != "" {
		c, err := rabbitmq.Read(dir, rabbitmq.Lookup(env))
		if err != nil {
			return files{}, fmt.Errorf("configuration of RabbitMQ: %w", err)
		}
		for _, s := range table {
			if v, ok := c.Settings[s.Flag]; ok {
				all.values[s] = v
			}
		}
		all.rabbitMQ = c
	}
	name := source(flags, env, ConfigFlag, ConfigEnv)
	if name == "" {
		return all, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return files{}, fmt.Errorf("file of settings: %w", err)
	}
	defer func() { _ = f.Close() }() // only read from
	entries, err := parseFile(name, f)
	if err != nil {
		return files{}, err
	}
	for s, e := range entries {
		all.values[s] = rabbitmq.Value{Text: e.value, Origin: fmt.Sprintf("%s:%d: %s", name, e.line, s.Key())}
	}
	return all, nil
}

// source returns a path from a flag, or else from a variable.
func source(flags *pflag.FlagSet, env Lookup, flag, variable string) string {
	if f := flags.Lookup(flag); f != nil && f.Changed {
		return f.Value.String()
	}
	if path, set := env(variable); set {
		return path
	}
	return ""
}

// choose returns the text of a setting by precedence, and its source.
func (s *Setting) choose(flags *pflag.FlagSet, env Lookup, file files) (text, origin string) {
	if f := flags.Lookup(s.Flag); f != nil && f.Changed {
		return f.Value.String(), "--" + s.Flag
	}
	if text, ok := env(s.Env()); ok {
		return text, s.Env()
	}
	if s.Fallback != "" {
		if text, ok := env(s.Fallback); ok {
			return text, s.Fallback
		}
	}
	if v, ok := file.values[s]; ok {
		return v.Text, v.Origin
	}
	return s.Default, s.Flag
}

// check checks combinations of settings.
func (v *Values) check() error {
	if v.Expect > 1 && len(v.Join) == 0 {
		return fmt.Errorf("expect is %d but join is empty: name at least one of the other nodes", v.Expect)
	}
	if v.ClusterSecretCreate && v.ClusterSecretFile == "" {
		return errors.New("cluster-secret-create needs cluster-secret-file")
	}
	if len(v.ProxyProtocol) > 0 && len(v.ProxyTrusted) == 0 {
		return errors.New("proxy-protocol needs the addresses of your load balancers: set --proxy-trusted or WARREN_PROXY_TRUSTED, for example to 10.0.1.0/24")
	}
	if len(v.ProxyProtocol) == 0 && len(v.ProxyTrusted) > 0 {
		return errors.New("proxy-trusted has no effect without proxy-protocol: name the ports that get a PROXY header")
	}
	if v.StatefulSet != "" && (v.Expect != 0 || len(v.Join) == 0) {
		return errors.New("statefulset needs join, and replaces expect: set join to the headless service, and remove expect")
	}
	return v.checkTLS()
}

func (v *Values) checkTLS() error {
	if (v.AMQPSAddr != "" || v.MQTTSAddr != "" || v.WebMQTTSAddr != "" || v.HTTPSAddr != "") && (v.TLSCert == "" || v.TLSKey == "") {
		return errors.New("amqps-addr, mqtts-addr, web-mqtts-addr and https-addr need tls-cert and tls-key")
	}
	if v.ClusterTLS && (v.TLSCert == "" || v.TLSKey == "" || v.TLSCA == "") {
		return errors.New("cluster-tls needs tls-cert, tls-key and tls-ca")
	}
	if v.ClusterTLS && v.TLSVerify == VerifyPeer && len(v.ClusterSecret) == 0 && v.ClusterSecretFile == "" {
		return errors.New("cluster-tls with tls-verify = verify_peer needs cluster-secret or cluster-secret-file: " +
			"clients have certificates of tls-ca too, and a certificate alone would make them nodes")
	}
	if v.TLSVerify == VerifyPeer && v.TLSCA == "" {
		return errors.New("tls-verify is verify_peer: tls-ca must name the authorities whose clients are believed")
	}
	if v.TLSFailIfNoPeerCert && v.TLSVerify != VerifyPeer {
		return errors.New("tls-fail-if-no-peer-cert needs tls-verify = verify_peer")
	}
	return nil
}

// UnknownVariables returns the WARREN_* names in environ (NAME=value, like os.Environ) that are no
// setting, sorted, each with a hint if it looks mistyped. They may be unrelated: Kubernetes sets
// WARREN_SERVICE_HOST for a service named warren. So they cause a warning, not an error.
func UnknownVariables(environ []string) []string {
	known := append(names((*Setting).Env), ConfigEnv, RabbitMQEnv)
	var unknown []string
	for _, e := range environ {
		name, _, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, envPrefix) && !slices.Contains(known, name) {
			unknown = append(unknown, name+suggest.Hint(name, known))
		}
	}
	slices.Sort(unknown)
	return unknown
}
