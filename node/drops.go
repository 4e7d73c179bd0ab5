package node

import (
	"warren/fsm"
	"warren/fsm/command"
)

// dropHints explains each reason for which the queue of an MQTT client drops messages.
var dropHints = map[string]string{
	"offline_qos0":  "QoS 0 is not stored for absent clients; to store it, set the global parameter mqtt_offline_qos0 to 1",
	"offline_limit": "the client is absent and its queue is full; raise max_mqtt_offline_messages and max_mqtt_offline_size, or set a policy with max-length",
	"slow_client":   "the client reads QoS 0 too slowly; see max_mqtt_qos0_messages, max_mqtt_qos0_size and the vhost's limits",
	"expired":       "messages expired before the client read them",
	"maxlen":        "the queue is at the length limit of its policy",
}

// logFirstDrop logs that the queue of an MQTT client has begun to drop messages. QoS 0 for absent
// clients is routine, so a process logs it for one queue only. A node logs nothing while it replays
// entries from before its start.
func (n *Node) logFirstDrop(e *command.Effect) {
	why, log := fsm.Drop(e.Nonce).String(), n.log.Warn
	if !n.proposer.Began() || why == "offline_qos0" && n.loggedOfflineQoS0.Swap(true) {
		return
	}
	if why == "offline_qos0" || why == "expired" {
		log = n.log.Info
	}
	log("dropping MQTT messages; further drops are only counted", "vhost", e.Tag, "queue", e.Queue, "reason", why, "hint", dropHints[why])
}
