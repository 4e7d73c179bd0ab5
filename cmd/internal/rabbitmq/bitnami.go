package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Bitnami's image has its own variables and paths. Tests change the paths.
var (
	bitnamiVolume  = "/bitnami"
	bitnamiConfig  = "/opt/bitnami/rabbitmq/etc/rabbitmq"
	bitnamiScripts = "/docker-entrypoint-initdb.d"
)

// A variable of Bitnami's image, without RABBITMQ_. It stands for a key of rabbitmq.conf, or for a
// variable of RabbitMQ's own image, or it has an effect as in a rule.
type variable struct {
	name     string
	key      string
	official string // wins if both are set
	same     string
	effect   string
}

var bitnamiVariables = []variable{
	{name: "USERNAME", official: "DEFAULT_USER", key: "default_user"},
	{name: "PASSWORD", official: "DEFAULT_PASS", key: "default_pass"},
	{name: "VHOST", official: "DEFAULT_VHOST", key: "default_vhost"},
	{name: "ERL_COOKIE", official: "ERLANG_COOKIE"},
	{name: "NODE_NAME", official: "NODENAME"},
	{name: "NODE_PORT_NUMBER", official: "NODE_PORT"},
	{name: "CONF_FILE", official: "CONFIG_FILE"},
	{name: "SSL_CACERT_FILE", official: "SSL_CACERTFILE"},
	{name: "SSL_CERT_FILE", official: "SSL_CERTFILE"},
	{name: "SSL_KEY_FILE", official: "SSL_KEYFILE"},
	{name: "NODE_SSL_PORT_NUMBER", key: "listeners.ssl.default"},
	{name: "MANAGER_PORT_NUMBER", key: "management.tcp.port"},
	{name: "MANAGEMENT_PORT_NUMBER", key: "management.tcp.port"},
	{name: "MANAGER_BIND_IP", key: "management.tcp.ip"},
	{name: "MANAGEMENT_BIND_IP", key: "management.tcp.ip"},
	{name: "MANAGEMENT_SSL_PORT_NUMBER", key: "management.ssl.port"},
	{name: "NODE_DEFAULT_QUEUE_TYPE", key: "default_queue_type"},
	{name: "DISK_FREE_RELATIVE_LIMIT", key: "disk_free_limit.relative"},
	{name: "DISK_FREE_ABSOLUTE_LIMIT", key: "disk_free_limit.absolute"},

	{name: "NODE_TYPE", same: "stats queue-disc", effect: "there are no RAM nodes: this node stores all data on disk"},
	{name: "VHOSTS", effect: "only default_vhost is created: use rabbitmqctl add_vhost, or load_definitions"},
	{name: "UPDATE_PASSWORD", same: "false", effect: "the password is set only in a new cluster: use rabbitmqctl change_password"},
	{name: "FORCE_BOOT", same: "false", effect: `a node never starts without a majority: see "Majority lost" in docs/runbooks.md`},
	{name: "MANAGEMENT_ALLOW_WEB_ACCESS", same: "true", effect: "the first user can log in from other hosts: restrict it with loopback_users"},
	{name: "COMMUNITY_PLUGINS", effect: noPlugin},
	{name: "SSL_PASSWORD", effect: noPassword},
	{name: "MANAGEMENT_SSL_PASSWORD", effect: noPassword},
	{name: "LDAP_TLS", same: "false", effect: noBackends},
	{name: "LDAP_SERVERS", effect: noBackends},
	{name: "LDAP_SERVERS_PORT", effect: noBackends},
	{name: "LDAP_USER_DN_PATTERN", effect: noBackends},
	{name: "SECURE_PASSWORD", same: "true false", effect: "the password is always stored as a hash"},
	{name: "CLUSTER_PARTITION_HANDLING", same: "pause_minority", effect: "during a partition, nodes without a majority always pause"},
	{name: "CLUSTER_REBALANCE", same: "false", effect: noRebalance},
	{name: "CLUSTER_REBALANCE_ATTEMPTS", effect: noRebalance},
	{name: "ULIMIT_NOFILES", effect: "the limit of open files is the container's hard limit"},
}

const (
	envPrefix = "RABBITMQ_"

	noRebalance = "there is nothing to rebalance: the cluster's leader leads all queues"
	overridden  = "overridden by the variable of RabbitMQ's own image"
	needsTLS    = "no certificate is set: nothing listens for TLS"
	notJoining  = "only a node with RABBITMQ_NODE_TYPE queue-disc or queue-ram joins: this node does not"
	notLoading  = "definitions are loaded only with RABBITMQ_LOAD_DEFINITIONS=yes"
	noScripts   = "init scripts are not run: use load_definitions, or an init service"
	notOnVolume = "the data stays in " + defaultBase + ", where this node was first started: move it to the volume"
)

// bitnamiValue returns a variable, or the content of the file that NAME_FILE names.
func bitnamiValue(env Lookup, name string) (string, error) {
	if file, _ := env(envPrefix + name + "_FILE"); file != "" {
		text, err := fileContent(file)
		if err != nil {
			return "", fmt.Errorf("%s%s_FILE: %w", envPrefix, name, err)
		}
		return text, nil
	}
	text, _ := env(envPrefix + name)
	return text, nil
}

// isBitnami reports whether the container was configured for Bitnami's image, whose defaults differ.
func isBitnami(env Lookup) bool {
	anySet := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			text, _ := bitnamiValue(env, name) // Read reports the error
			return text != ""
		})
	}
	// Applications also use USERNAME and PASSWORD, and often share an env_file with the broker.
	return exists(bitnamiVolume) || anySet("ERL_COOKIE", "NODE_TYPE", "SECURE_PASSWORD") ||
		anySet("USERNAME", "PASSWORD") && !anySet("USER", "HOST", "URL")
}

// The first user of Bitnami's image.
const (
	bitnamiUser     = "user"
	bitnamiPassword = "bitnami"
)

// withBitnami lets Bitnami's variables answer for those of RabbitMQ's own image.
func withBitnami(env Lookup) Lookup {
	return func(name string) (string, bool) {
		text, set := env(name)
		for _, v := range bitnamiVariables {
			if text == "" && envPrefix+v.official == name {
				if other, _ := bitnamiValue(env, v.name); other != "" { // Read reports the error
					return other, true
				}
			}
		}
		return text, set
	}
}

// boolean translates the words that Bitnami's image takes for true and false, and keeps others.
func boolean(text string) string {
	switch strings.ToLower(text) {
	case "yes", "true", "1":
		return "true"
	case "no", "false", "0":
		return "false"
	}
	return text
}

// bitnami returns the entries that Bitnami's variables stand for, and notes those without effect.
func (t *translation) bitnami() ([]entry, error) {
	var all []entry
	var errs []error
	get := func(name string) string {
		text, err := bitnamiValue(t.env, name)
		errs = append(errs, err)
		return text
	}
	tls := get("SSL_CERTFILE") != ""
	for _, v := range bitnamiVariables {
		switch text := get(v.name); {
		case text == "":
		case v.official != "" && get(v.official) != text:
			t.warn(envPrefix+v.name, overridden)
		case strings.HasSuffix(v.name, "SSL_PORT_NUMBER") && !tls:
			t.warn(envPrefix+v.name, needsTLS)
		case v.key != "":
			all = append(all, entry{v.key, text, envPrefix + v.name})
		case v.effect != "" && !slices.Contains(strings.Fields(v.same), boolean(text)):
			t.warn(envPrefix+v.name, v.effect)
		}
	}
	if boolean(get("ENABLE_LDAP")) == "true" {
		all = append(all, entry{"auth_backends.1", "ldap", envPrefix + "ENABLE_LDAP"})
	}
	if file := get("DEFINITIONS_FILE"); boolean(get("LOAD_DEFINITIONS")) == "true" {
		all = append(all, entry{"load_definitions", cmp.Or(file, "/app/load_definition.json"), envPrefix + "LOAD_DEFINITIONS"})
	} else if file != "" {
		t.warn(envPrefix+"DEFINITIONS_FILE", notLoading)
	}
	for _, name := range MissingPlugins(strings.FieldsFunc(get("PLUGINS"), func(r rune) bool { return strings.ContainsRune(",; ", r) })) {
		t.missingPlugin(name)
	}
	const seedVariable = envPrefix + "CLUSTER_NODE_NAME"
	if seed := get("CLUSTER_NODE_NAME"); seed != "" && cmp.Or(get("NODE_TYPE"), "stats") == "stats" {
		t.warn(seedVariable, notJoining)
	} else if seed != "" {
		addr, err := ClusterAddress(seed)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", seedVariable, err)
		}
		t.settings["join"] = Value{addr, seedVariable}
	}
	if scripts, _ := filepath.Glob(filepath.Join(bitnamiScripts, "*.sh")); len(scripts) > 0 { // the pattern is valid
		t.warn(bitnamiScripts, noScripts)
	}
	if exists(bitnamiVolume) && filepath.Dir(dataDir(t.env)) == defaultBase {
		t.warn(bitnamiVolume, notOnVolume)
	}
	return all, errors.Join(errs...)
}

// bitnamiFiles returns those of the files that are mounted where Bitnami's image looks for them.
func bitnamiFiles(names ...string) (found []string) {
	for _, name := range names {
		for _, dir := range []string{bitnamiConfig, filepath.Join(bitnamiVolume, "rabbitmq", "conf")} {
			if path := filepath.Join(dir, name); exists(path) {
				found = append(found, path)
			}
		}
	}
	return found
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
