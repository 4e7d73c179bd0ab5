package metrics

import "warren/fsm"

// mqttSums adds what MQTT clients hold in all vhosts, on the leader.
func mqttSums(s *scrape) {
	var sum fsm.MQTTCounts
	s.eachMQTT(func(_ string, c fsm.MQTTCounts) { sum.Add(c) })
	s.putMQTT("warren_mqtt_", &sum)
}

// mqttFamily adds the same for each vhost that holds anything.
func mqttFamily(s *scrape) {
	s.eachMQTT(func(vhost string, c fsm.MQTTCounts) {
		if c != (fsm.MQTTCounts{}) {
			s.putMQTT("warren_vhost_mqtt_", &c, "vhost", vhost)
		}
	})
}

func (s *scrape) eachMQTT(f func(vhost string, c fsm.MQTTCounts)) {
	if s.leads() {
		vhosts := s.vhostsThere()
		s.view.Each(len(vhosts), func(m *fsm.Machine, i int) { f(vhosts[i], m.MQTTCounts(vhosts[i])) })
	}
}

func (s *scrape) putMQTT(prefix string, c *fsm.MQTTCounts, labels ...string) {
	const sessionsHelp = "MQTT sessions whose client is connected or absent"
	s.put(prefix+"sessions", sessionsHelp, gauge, float64(c.Connected), append(labels, "state", "connected"))
	s.put(prefix+"sessions", sessionsHelp, gauge, float64(c.Absent), append(labels, "state", "absent"))
	s.put(prefix+"subscriptions", "MQTT subscriptions; a shared one counts once", gauge, float64(c.Subscriptions), labels)
	s.put(prefix+"retained_messages", "Retained MQTT messages", gauge, float64(c.Retained), labels)
	s.put(prefix+"retained_bytes", "Size of the payloads of retained MQTT messages", gauge, float64(c.RetainedBytes), labels)
}
