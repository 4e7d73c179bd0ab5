package clients

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"warren/node/management/request"
	"warren/node/status"
)

func connectionRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "connections", (*Call).listConnections),
		h.Handle(http.MethodGet, "connections/{connection}", (*Call).connection),
		h.Handle(http.MethodDelete, "connections/{connection}", (*Call).closeConnection),
		h.Handle(http.MethodGet, "connections/{connection}/channels", (*Call).connectionChannels),
		h.Handle(http.MethodGet, "connections/{connection}/sessions", (*Call).connectionSessions),
		h.Handle(http.MethodGet, "connections/username/{user}", (*Call).listConnections),
		h.Handle(http.MethodDelete, "connections/username/{user}", (*Call).closeUserConnections),
		h.Handle(http.MethodGet, "vhosts/{vhost}/connections", (*Call).listConnections),
	}
}

// ConnectionRefs returns the connections that the user may see, sorted by name.
func (c *Call) ConnectionRefs() ([]status.ConnectionRef, error) {
	if err := c.Long(); err != nil {
		return nil, err
	}
	user := c.User
	if c.IsMonitor() {
		user = c.Params["user"]
	}
	all, err := c.node.ConnectionRefs(c.R.Context(), "", user)
	if err != nil {
		return nil, request.Unavailable(fmt.Sprintf("list connections: %v", err))
	}
	all = slices.DeleteFunc(all, func(r status.ConnectionRef) bool { return !c.Owns(r.User, false) })
	slices.SortFunc(all, func(a, b status.ConnectionRef) int { return strings.Compare(a.Name, b.Name) })
	return all, c.Reserve(len(all) * refMemory)
}

// refMemory is about the size of a status.ConnectionRef with its strings, in bytes.
const refMemory = 400

// refsAsked returns the connections of the user or the vhost of the path, or all.
func (c *Call) refsAsked() ([]status.ConnectionRef, error) {
	vhost, byVHost := c.Params["vhost"]
	if byVHost {
		if err := c.NeedVHost(vhost); err != nil {
			return nil, err
		}
	}
	user, byUser := c.Params["user"]
	refs, err := c.ConnectionRefs()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(refs, func(r status.ConnectionRef) bool {
		return byUser && r.User != user || byVHost && r.VHost != vhost
	}), nil
}

// describe describes connections with some of their channels, and omits closed ones.
func (c *Call) describe(channels map[status.ConnectionKey][]uint16) (map[status.ConnectionKey]*status.Connection, error) {
	some, err := c.node.Connections(c.R.Context(), channels)
	if err != nil {
		return nil, request.Unavailable(fmt.Sprintf("describe connections: %v", err))
	}
	byKey := make(map[status.ConnectionKey]*status.Connection, len(some))
	for i := range some {
		byKey[some[i].ConnectionKey] = &some[i]
	}
	return byKey, nil
}

// listConnections lists all connections, or those of a user or a vhost. It asks nodes only for
// connections on the page.
func (c *Call) listConnections() error {
	refs, err := c.refsAsked()
	if err != nil {
		return err
	}
	type ref = status.ConnectionRef
	return request.Source[ref]{
		All:    slices.Values(refs),
		Name:   func(r ref) string { return r.Name },
		Client: func(r ref) string { return r.ClientName },
		Keys: map[string]func(ref) any{
			"name":               func(r ref) any { return r.Name },
			"user_provided_name": func(r ref) any { return r.ClientName },
			"user":               func(r ref) any { return r.User },
			"vhost":              func(r ref) any { return r.VHost },
			"node":               func(r ref) any { return r.Node },
			"channels":           func(r ref) any { return len(r.Channels) },
			"connected_at":       func(r ref) any { return r.ConnectedAt },
		},
		Build: c.connectionList,
	}.List(c.Call)
}

// connectionList describes connections; closed ones are nil.
func (c *Call) connectionList(some []status.ConnectionRef) (request.Builder, error) {
	bare := make(map[status.ConnectionKey][]uint16, len(some))
	for i := range some {
		bare[some[i].ConnectionKey] = nil
	}
	byKey, err := c.describe(bare)
	list := make([]object, len(some))
	for i := 0; i < len(some) && err == nil; i++ {
		if conn := byKey[some[i].ConnectionKey]; conn != nil {
			list[i], err = connectionObject(conn)
		}
	}
	return func(i int) object { return list[i] }, err
}

// Describe returns a connection as the API shows it; nil if it is closed.
func (c *Call) Describe(r *status.ConnectionRef) (request.Object, error) {
	build, err := c.connectionList([]status.ConnectionRef{*r})
	return build(0), err
}

func connectionObject(conn *status.Connection) (object, error) {
	o, err := request.ToObject(conn)
	if err != nil {
		return nil, err
	}
	for _, ours := range []string{"id", "node_id", "channel_infos", "rates"} {
		delete(o, ours)
	}
	for name, rate := range map[string]float64{
		"recv_oct": conn.Rates.ReceivedBytes, "recv_cnt": conn.Rates.ReceivedPackets,
		"send_oct": conn.Rates.SentBytes, "send_cnt": conn.Rates.SentPackets,
	} {
		o[name+"_details"] = object{"rate": rate}
	}
	if conn.ClientProperties == nil {
		o["client_properties"] = object{}
	}
	o["user_who_performed_action"] = conn.User
	return o, nil
}

// findRef returns the connection of the path.
func (c *Call) findRef() (status.ConnectionRef, error) {
	all, err := c.node.ConnectionRefs(c.R.Context(), c.Params["connection"], "")
	switch {
	case err != nil:
		return status.ConnectionRef{}, request.Unavailable(fmt.Sprintf("list connections: %v", err))
	case len(all) == 0:
		return status.ConnectionRef{}, request.ErrNotFound
	}
	return all[0], request.When(c.Owns(all[0].User, c.R.Method == http.MethodDelete), request.ErrNotObject)
}

// findConnection describes the connection of the path, with some of its channels.
func (c *Call) findConnection(channels ...uint16) (*status.Connection, error) {
	r, err := c.findRef()
	if err != nil {
		return nil, err
	}
	byKey, err := c.describe(map[status.ConnectionKey][]uint16{r.ConnectionKey: channels})
	if err != nil {
		return nil, err
	}
	if conn := byKey[r.ConnectionKey]; conn != nil {
		return conn, nil
	}
	return nil, request.ErrNotFound
}

func (c *Call) connection() error {
	conn, err := c.findConnection()
	if err != nil {
		return err
	}
	o, err := connectionObject(conn)
	if err != nil {
		return err
	}
	return c.One(o)
}

// connectionSessions refuses to list sessions: only connections of AMQP 1.0 have them.
func (c *Call) connectionSessions() error {
	if _, err := c.findRef(); err != nil {
		return err
	}
	return request.BadRequest("connection %s uses AMQP 0-9-1: it has channels, not sessions", c.Params["connection"])
}

func (c *Call) closeConnection() error {
	if _, err := c.findRef(); err != nil {
		return err
	}
	reason := c.closeReason()
	found, err := c.node.CloseConnection(c.R.Context(), c.Params["connection"], reason)
	switch {
	case err != nil:
		return request.Unavailable(err.Error())
	case !found:
		return request.ErrNotFound
	}
	c.Log.Info("connection closed by operator", "connection", c.Params["connection"], "user", c.User, "reason", reason)
	return c.NoContent()
}

// closeReason returns what clients are told.
func (c *Call) closeReason() string {
	return cmp.Or(c.R.Header.Get("X-Reason"), "Closed via management plugin")
}

func (c *Call) closeUserConnections() error {
	reason := c.closeReason()
	if err := c.node.CloseUserConnections(c.R.Context(), c.Params["user"], reason); err != nil {
		return request.Unavailable(err.Error())
	}
	c.Log.Info("connections of a user closed by operator", "of", c.Params["user"], "user", c.User, "reason", reason)
	return c.NoContent()
}
