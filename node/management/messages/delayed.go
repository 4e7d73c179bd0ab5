package messages

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
)

// RabbitMQ's plugin does not show delayed messages.
func delayedRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "delayed", (*call).listDelayed),
		h.Handle(http.MethodGet, "delayed/{vhost}", (*call).listDelayed),
		h.Handle(http.MethodGet, "exchanges/{vhost}/{exchange}/delayed", (*call).listDelayed),
		h.Handle(http.MethodDelete, "delayed/{vhost}/{id}", (*call).cancelDelayed),
	}
}

// How many delayed messages of a vhost are listed, the earliest due first.
const (
	delayedShown = 1000
	delayedMost  = 10_000

	maxDelayedInAll = 50_000 // of all vhosts together
)

// delayedMore is a header of an answer that may be incomplete: a search through all messages would
// have blocked the node.
const delayedMore = "Warren-More"

func (c *call) listDelayed() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	var exchange *string
	if _, ok := c.Params["exchange"]; ok {
		if _, err := c.Exchange(); err != nil {
			return err
		}
		name := c.ExchangeName()
		exchange = &name
	}
	limit, err := c.Number("limit", delayedShown, 1, delayedMost)
	if err != nil {
		return err
	}
	if err := c.Long(); err != nil {
		return err
	}
	var all []placedDelayed
	for _, vhost := range vhosts {
		var found []fsm.DelayedInfo
		more := false
		c.View(func(m *fsm.Machine) {
			found, more = m.Delayed(vhost, exchange, min(limit, maxDelayedInAll-len(all)))
			for i := range found {
				found[i].Due = m.WallTime(found[i].Due)
			}
		})
		for _, d := range found {
			all = append(all, placedDelayed{VHost: vhost, Item: d})
		}
		if more {
			c.W.Header().Set(delayedMore, "true")
		}
	}
	return request.Source[placedDelayed]{
		All:   slices.Values(all),
		Build: request.EachOf(func(d placedDelayed) object { return delayedObject(d.VHost, &d.Item) }),
	}.List(c.Call)
}

type placedDelayed = request.Placed[fsm.DelayedInfo]

func delayedObject(vhost string, d *fsm.DelayedInfo) object {
	return object{
		"id":          strconv.FormatUint(d.ID, 10), // more than a number of JSON holds exactly
		"vhost":       vhost,
		"exchange":    d.Exchange,
		"routing_key": d.Key,
		"delay":       d.Delay,
		"due":         d.Due,
		"due_at":      time.UnixMilli(d.Due).UTC().Format("2006-01-02T15:04:05.000Z"),
		"bytes":       d.Bytes,
	}
}

func (c *call) cancelDelayed() error {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return err
	}
	id, err := strconv.ParseUint(c.Params["id"], 10, 64)
	if err != nil {
		return request.ErrNotFound
	}
	return c.Do(&command.DelayedCancel{VHost: c.Params["vhost"], ID: id})
}
