package command

// The kinds of command of parameters.
const (
	KindParameterPut         Kind = 42
	KindParameterClear       Kind = 43
	KindGlobalParameterPut   Kind = 44
	KindGlobalParameterClear Kind = 45
	KindBookmarkStore        Kind = 102
)

// Names of global parameters that the broker itself knows.
const (
	GlobalClusterName     = "cluster_name"        // a JSON string, shown to clients and operators
	GlobalConsumerTimeout = "consumer_timeout"    // the acknowledgement timeout of queues without one, in milliseconds; 0: none
	GlobalClusterID       = "internal_cluster_id" // a JSON string, made once for the life of the cluster
	// GlobalQueueType is the default queue type of vhosts without their own, as a JSON string.
	GlobalQueueType = "default_queue_type"
	// GlobalEventVHost names the vhost that receives the events of the whole cluster. It is a JSON
	// string as json.Marshal writes it, which is also a Go string literal.
	GlobalEventVHost = "event_exchange_vhost"
	// GlobalMQTTPorts and GlobalMQTTCertificates choose the vhosts of MQTT clients. They are JSON
	// objects whose keys are listener ports, and login names in client certificates.
	GlobalMQTTPorts        = "mqtt_port_to_vhost_mapping"
	GlobalMQTTCertificates = "mqtt_default_vhosts"
)

// An Author is the user who set a parameter. What the parameter starts, such as a shovel, gets no
// rights that its author lacks. The zero value has none.
type Author struct {
	Name          string
	Administrator bool // when the parameter was set
	Loopback      bool // the request came from the node's machine
}

// ParameterPut sets a runtime parameter of a vhost (https://www.rabbitmq.com/docs/parameters). The
// proposing node has checked that Value is JSON that suits the component.
type ParameterPut struct {
	VHost, Component, Name string
	Value                  string
	Author                 Author
}

// ParameterClear deletes a parameter. It is refused if there is none.
type ParameterClear struct {
	VHost, Component, Name string
}

// A Bookmark is the progress of what a parameter has started: see shovel.Bookmark. It survives
// changes of the parameter, and is deleted with it. The machine only compares bookmarks.
type Bookmark struct {
	Source, Digest uint64
	Next, End      int64
}

// BookmarkStore replaces the bookmark of a parameter. It is refused with ResourceLocked if the
// present bookmark is not Previous. Storing the zero Bookmark needs no Previous.
type BookmarkStore struct {
	VHost, Component, Name string
	Bookmark, Previous     Bookmark
}

// GlobalParameterPut sets a parameter of the whole cluster.
type GlobalParameterPut struct {
	Name      string
	Value     string // JSON
	IfMissing bool   // keep an existing parameter
}

// GlobalParameterClear deletes a global parameter. It is refused if there is none.
type GlobalParameterClear struct{ Name string }

func (*ParameterPut) Kind() Kind         { return KindParameterPut }
func (*ParameterClear) Kind() Kind       { return KindParameterClear }
func (*BookmarkStore) Kind() Kind        { return KindBookmarkStore }
func (*GlobalParameterPut) Kind() Kind   { return KindGlobalParameterPut }
func (*GlobalParameterClear) Kind() Kind { return KindGlobalParameterClear }

func (m *ParameterPut) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Component, m.Name, m.Value, m.Author.Name)
	return appendFlags(dst, m.Author.Administrator, m.Author.Loopback)
}
func (m *ParameterPut) decode(c *cursor) {
	c.strings(&m.VHost, &m.Component, &m.Name, &m.Value, &m.Author.Name)
	c.flags(&m.Author.Administrator, &m.Author.Loopback)
}

func (m *ParameterClear) Append(dst []byte) []byte {
	return appendStrings(dst, m.VHost, m.Component, m.Name)
}
func (m *ParameterClear) decode(c *cursor) { c.strings(&m.VHost, &m.Component, &m.Name) }

func (m *BookmarkStore) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Component, m.Name)
	for _, b := range [...]Bookmark{m.Bookmark, m.Previous} {
		dst = appendUint(appendUint(dst, b.Source), b.Digest)
		dst = appendUint(appendUint(dst, uint64(b.Next)), uint64(b.End))
	}
	return dst
}
func (m *BookmarkStore) decode(c *cursor) {
	c.strings(&m.VHost, &m.Component, &m.Name)
	for _, b := range [...]*Bookmark{&m.Bookmark, &m.Previous} {
		*b = Bookmark{c.uint(), c.uint(), int64(c.uint()), int64(c.uint())}
	}
}

func (m *GlobalParameterPut) Append(dst []byte) []byte {
	return appendFlags(appendStrings(dst, m.Name, m.Value), m.IfMissing)
}
func (m *GlobalParameterPut) decode(c *cursor) {
	c.strings(&m.Name, &m.Value)
	c.flags(&m.IfMissing)
}

func (m *GlobalParameterClear) Append(dst []byte) []byte { return appendString(dst, m.Name) }
func (m *GlobalParameterClear) decode(c *cursor)         { m.Name = c.string() }
