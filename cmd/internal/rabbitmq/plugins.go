package rabbitmq

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// plugins are RabbitMQ's plugins whose work Warren does without one.
var plugins = []string{
	"rabbitmq_auth_mechanism_ssl", "rabbitmq_consistent_hash_exchange", "rabbitmq_delayed_message_exchange", "rabbitmq_event_exchange",
	"rabbitmq_management", "rabbitmq_management_agent", "rabbitmq_message_deduplication", "rabbitmq_mqtt", "rabbitmq_peer_discovery_common",
	"rabbitmq_peer_discovery_dns", "rabbitmq_peer_discovery_k8s", "rabbitmq_prometheus", "rabbitmq_random_exchange", "rabbitmq_recent_history_exchange",
	"rabbitmq_shovel", "rabbitmq_shovel_management", "rabbitmq_shovel_prometheus", "rabbitmq_web_dispatch", "rabbitmq_web_mqtt",
}

// Plugins returns the names of the plugins that are built in, sorted.
func Plugins() []string { return slices.Clone(plugins) }

// MissingPlugins returns those of the names that are not built in.
func MissingPlugins(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(plugins, name) })
}

// enabledPlugins reads a file like [rabbitmq_management,rabbitmq_mqtt]. A missing file names none.
func enabledPlugins(dir string, env Lookup) []string {
	if list, _ := env("RABBITMQ_ENABLED_PLUGINS"); list != "" {
		return pluginNames(list)
	}
	name, ok := env("RABBITMQ_ENABLED_PLUGINS_FILE")
	if !ok {
		name = append(bitnamiFiles("enabled_plugins"), filepath.Join(dir, "enabled_plugins"))[0]
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil
	}
	return pluginNames(string(text))
}

func (t *translation) missingPlugin(name string) {
	r, _ := find("plugin " + name)
	t.warn("plugin "+name, r.effect)
}

func pluginNames(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("[]., \t\r\n'\"", r) })
}
