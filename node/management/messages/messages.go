// Package messages serves what clients of the HTTP API do with messages: publish, get, search, move,
// delete, retry and cancel.
package messages

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"unicode/utf8"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/protocol/wire"
)

const (
	// maxGetBytes limits the messages in one answer. The message that exceeds it is the last.
	maxGetBytes = 32 << 20
	// messageMemory is what a message takes in an answer besides its payload and properties.
	messageMemory = 1 << 10
)

// reserveFor reserves memory for an answer with n messages of a queue. Any of them may be large, and
// is read whole even if the answer truncates it.
func (c *call) reserveFor(q *fsm.QueueInfo, n int, show *getRequest) error {
	largest := cmp.Or(c.maxSize, request.MaxLargeBody)
	each := largest
	if show.Truncate != nil {
		each = min(each, int(*show.Truncate))
	}
	n = min(n, q.Messages(), maxGetBytes/messageMemory)
	return c.Reserve(int(min(2*q.Bytes(), uint64(min(n*each, maxGetBytes)+largest))) + n*messageMemory)
}

// A batch is the messages of one answer.
type batch struct {
	list  []object
	bytes int
}

func (b *batch) full() bool { return b.bytes >= maxGetBytes }

// add describes a message, and reserves memory for the answer. It copies what it needs, because a
// message keeps its whole log entry or record in memory.
func (c *call) add(b *batch, m *command.Message, show *getRequest) (object, error) {
	if _, err := wire.ParseProperties(m.Properties); err != nil {
		return nil, err
	}
	content, list := m.Body, bytes.Clone(m.Properties)
	if show.Truncate != nil && len(content) > int(*show.Truncate) {
		content = content[:*show.Truncate]
	}
	b.bytes += len(content) + len(list) + messageMemory
	if err := c.Reserve(b.bytes); err != nil {
		return nil, err
	}
	o := object{
		"payload_bytes": len(m.Body),
		"exchange":      m.Exchange,
		"routing_key":   request.TextOrBase64(string(m.Key)),
		"properties": request.Lazy(func() any { // as objects they are many times larger
			properties, _ := wire.ParseProperties(list) // checked above
			return request.PropertiesToJSON(&properties)
		}),
	}
	if show.Encoding == "auto" && utf8.Valid(content) {
		o["payload"], o["payload_encoding"] = string(content), "string"
	} else {
		o["payload"], o["payload_encoding"] = request.Base64(bytes.Clone(content)), "base64"
	}
	b.list = append(b.list, o)
	return o, nil
}

type call struct {
	*request.Call
	*shared
}

// shared is common to all requests.
type shared struct {
	maxSize  int // of a published payload in bytes; 0: no limit
	channels channels
}

type (
	object   = request.Object
	handlers = request.Handlers[*call]
)

// Routes returns the resources. maxSize limits published payloads, in bytes; 0: no limit.
func Routes(maxSize int) []request.Route {
	s := &shared{maxSize: maxSize, channels: channels{used: make(map[uint16]bool)}}
	h := handlers(func(c *request.Call) *call { return &call{c, s} })
	return slices.Concat(messageRoutes(h), browseRoutes(h), delayedRoutes(h))
}

// channels are the channels of connection 0 that requests use now.
type channels struct {
	mu   sync.Mutex
	used map[uint16]bool
	last uint16
}

// take returns the number of a free channel.
func (c *channels) take() (uint16, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range 1 << 16 {
		c.last++
		if c.last != 0 && !c.used[c.last] {
			c.used[c.last] = true
			return c.last, nil
		}
	}
	return 0, request.Unavailable("too many requests at once")
}

func (c *channels) free(n uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.used, n)
}
