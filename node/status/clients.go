package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// ConnectionKey identifies a connection in the cluster.
type ConnectionKey struct {
	NodeID string `json:"node_id"` // of its node
	ID     uint64 `json:"id"`      // number in its node's process
}

// ConnectionRef has what connections and channels are searched by. Unlike Connection, it is cheap
// to collect for very many.
type ConnectionRef struct {
	ConnectionKey
	Node        string   `json:"node"`
	Name        string   `json:"name"`
	User        string   `json:"user"` // empty before the login
	VHost       string   `json:"vhost"`
	ClientName  string   `json:"user_provided_name"`
	PeerHost    string   `json:"peer_host"`
	PeerPort    int      `json:"peer_port"`
	ConnectedAt int64    `json:"connected_at"` // milliseconds since the Unix epoch
	Channels    []uint16 `json:"channels"`     // numbers of the open ones, sorted
}

// Connection describes an AMQP connection.
type Connection struct {
	ConnectionKey
	Name             string         `json:"name"`
	User             string         `json:"user"`
	VHost            string         `json:"vhost"`
	State            string         `json:"state"`
	Node             string         `json:"node"`
	Type             string         `json:"type"`
	Protocol         string         `json:"protocol"`
	AuthMechanism    string         `json:"auth_mechanism"`
	SSL              bool           `json:"ssl"`
	SSLProtocol      *string        `json:"ssl_protocol"` // these are null without TLS
	SSLKeyExchange   *string        `json:"ssl_key_exchange"`
	SSLCipher        *string        `json:"ssl_cipher"`
	SSLHash          *string        `json:"ssl_hash"`
	PeerCertSubject  *string        `json:"peer_cert_subject"` // and these without a certificate of the client
	PeerCertIssuer   *string        `json:"peer_cert_issuer"`
	PeerCertValidity *string        `json:"peer_cert_validity"`
	PeerHost         string         `json:"peer_host"`
	PeerPort         int            `json:"peer_port"`
	Host             string         `json:"host"`
	Port             int            `json:"port"`
	Channels         int            `json:"channels"`
	ChannelMax       int            `json:"channel_max"`
	FrameMax         int            `json:"frame_max"` // bytes
	Timeout          int            `json:"timeout"`   // heartbeat, seconds
	ClientProperties map[string]any `json:"client_properties"`
	UserProvidedName string         `json:"user_provided_name,omitempty"`
	ReceivedBytes    uint64         `json:"recv_oct"`
	ReceivedPackets  uint64         `json:"recv_cnt"`
	SentBytes        uint64         `json:"send_oct"`
	SentPackets      uint64         `json:"send_cnt"`
	Rates            TrafficRates   `json:"rates"`
	SendPending      int            `json:"send_pend"` // bytes

	Dropped map[string]uint64 `json:"messages_dropped_by_reason,omitempty"` // deliveries to an MQTT client

	ConnectedAt  int64     `json:"connected_at"` // milliseconds since the Unix epoch
	ChannelInfos []Channel `json:"channel_infos"`
	MQTT         *MQTT     `json:"mqtt,omitempty"`
}

// MQTT is what only the connections of MQTT clients have.
type MQTT struct {
	CleanStart     bool   `json:"clean_start"`
	ReceiveMaximum int    `json:"receive_maximum"` // unacknowledged messages to the client
	InflightIn     uint64 `json:"inflight_in"`     // messages of the client that are not committed yet
	Published      uint64 `json:"messages_published"`
}

// Channel describes an AMQP channel.
type Channel struct {
	Number        uint16            `json:"number"`
	Name          string            `json:"name"` // the connection's and " (1)"
	User          string            `json:"user"`
	VHost         string            `json:"vhost"`
	Node          string            `json:"node"`
	State         string            `json:"state"`
	Connection    ConnectionDetails `json:"connection_details"`
	Prefetch      int               `json:"prefetch_count"`
	GlobalQos     int               `json:"global_prefetch_count"`
	Unacked       int               `json:"messages_unacknowledged"`
	Unconfirmed   int               `json:"messages_unconfirmed"`
	Uncommitted   int               `json:"messages_uncommitted"`
	AcksPending   int               `json:"acks_uncommitted"`
	Consumers     int               `json:"consumer_count"`
	Confirm       bool              `json:"confirm"`
	Transactional bool              `json:"transactional"`

	Counts map[string]uint64  `json:"counts"` // what happened to messages, by RabbitMQ's names
	Rates  map[string]float64 `json:"rates"`  // of that, in a second
}

// TrafficRates are what a connection receives and sends in a second.
type TrafficRates struct {
	ReceivedBytes   float64 `json:"recv_oct"`
	ReceivedPackets float64 `json:"recv_cnt"`
	SentBytes       float64 `json:"send_oct"`
	SentPackets     float64 `json:"send_cnt"`
}

// ConnectionDetails names a channel's connection.
type ConnectionDetails struct {
	Name       string `json:"name"`
	ClientName string `json:"user_provided_name,omitempty"` // ours
	PeerHost   string `json:"peer_host"`
	PeerPort   int    `json:"peer_port"`
}

// Limits of what a client says of itself, as lists show it. They keep one client from making a list
// too large for a call between nodes.
const (
	maxClientName = 255  // bytes
	maxProperties = 4096 // bytes, with valueSize for each value
	valueSize     = 32
)

// ClipName shortens the name that a client gave its connection, and makes it valid UTF-8.
func ClipName(name string) string {
	return strings.Clone(strings.ToValidUTF8(name[:min(len(name), maxClientName)], "?"))
}

// ClipProperties returns the smallest client properties that fit a limit. If it omits others, it adds
// "truncated".
func ClipProperties(all map[string]any) map[string]any {
	if sizeOf(all) <= maxProperties {
		return all
	}
	sizes := make(map[string]int, len(all))
	for name, v := range all {
		sizes[name] = len(name) + sizeOf(v)
	}
	some, left := make(map[string]any), maxProperties
	for _, name := range slices.SortedFunc(maps.Keys(all), func(a, b string) int { return cmp.Or(sizes[a]-sizes[b], cmp.Compare(a, b)) }) {
		if left -= sizes[name]; left >= 0 {
			some[name] = all[name]
		}
	}
	some["truncated"] = true
	return some
}

func sizeOf(v any) int {
	n := valueSize
	switch v := v.(type) {
	case string:
		n += len(v)
	case []any:
		for _, e := range v {
			n += sizeOf(e)
		}
	case map[string]any:
		for name, e := range v {
			n += len(name) + sizeOf(e)
		}
	}
	return n
}
