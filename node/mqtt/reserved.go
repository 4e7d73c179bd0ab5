package mqtt

import (
	"bytes"
	"cmp"

	"warren/fsm/command"
)

// Topics below sysRoot belong to the broker. The exception is the topic on which a mosquitto bridge
// reports whether it is connected: statePrefix, its client identifier, and stateSuffix.
const (
	sysRoot     = "$SYS"
	statePrefix = sysRoot + "/broker/connection/"
	stateSuffix = "/state"
)

// isBelowSys reports whether sysRoot is the first level of a topic or a routing key.
func isBelowSys(name []byte, separator byte) bool {
	return startsWith(name, sysRoot) && (len(name) == len(sysRoot) || name[len(sysRoot)] == separator)
}

// Reserved implements session.Config.Reserved: it refuses keys below $SYS in the exchange of MQTT.
func (v *Settings) Reserved(exchange, key []byte) *command.Error {
	if !isBelowSys(key, '.') || string(exchange) != cmp.Or(v.Exchange, DefaultExchange) {
		return nil
	}
	return command.Refuse(command.AccessRefused, "topics below $SYS in exchange '%s' are reserved for the broker", exchange)
}

// isOwnState reports whether a topic is the one for this client's state as a bridge.
func (c *connection) isOwnState(topic []byte) bool {
	return startsWith(topic, statePrefix) && string(topic[len(statePrefix):]) == c.client+stateSuffix
}

// isStatistic reports whether only the node itself may send a topic. Clients never get such a
// message from a queue: Reserved does not see what other exchanges and dead-lettering route.
func isStatistic(topic []byte) bool {
	return isBelowSys(topic, '/') && !(startsWith(topic, statePrefix) && bytes.HasSuffix(topic, []byte(stateSuffix)))
}
