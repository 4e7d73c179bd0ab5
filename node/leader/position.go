package leader

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/shovel"
	"warren/node/streams"
)

// offsetName returns the name of a shovel's stored offset in a stream of a vhost.
func offsetName(k ShovelKey, vhost string) string {
	name := "shovel:" + k.Name
	if vhost != k.VHost {
		name = "shovel@" + url.QueryEscape(k.VHost) + ":" + k.Name
	}
	if len(name) <= command.MaxOffsetName {
		return name
	}
	digest := fmt.Sprintf("#%x", sha256.Sum256([]byte(name)))
	return strings.ToValidUTF8(name[:command.MaxOffsetName-len(digest)], "") + digest
}

// A position implements shovel.Position. Each write depends on the previous one, so the shovel never
// overwrites an operator's reset, or the offset of the next leader's shovel.
type position struct {
	broker  Broker
	write   command.OffsetStore // the next one, without its Offset
	start   int64
	backlog int
}

// position returns the position of a shovel in a queue, or nil if that is not a stream. initial is
// the shovel's x-stream-offset, or nil; it counts only while no offset is stored.
func (s *Shovels) position(k ShovelKey, vhost, queue string, initial any) (shovel.Position, error) {
	p := &position{broker: s.cfg.Broker, write: command.OffsetStore{VHost: vhost, Stream: queue, Name: offsetName(k, vhost)}}
	var (
		info     fsm.StreamInfo
		stored   fsm.StoredOffset
		isStream bool
		now      time.Time
	)
	p.broker.View(func(m *fsm.Machine) {
		info, isStream = m.Stream(vhost, queue)
		stored, p.write.IfEqual = m.StoredOffset(vhost, queue, p.write.Name)
		now = time.Now().Add(time.Duration(m.ClockOffset()) * time.Millisecond)
	})
	if !isStream {
		return nil, nil
	}
	p.write.StreamID, p.write.IfMissing, p.write.Previous = info.ID, !p.write.IfEqual, stored.Offset
	start := stored.Resume()
	if p.write.IfMissing {
		var err error
		if start, err = streams.Locate(p.broker.View, vhost, queue, initial, now); err != nil {
			return nil, err
		}
		start = max(start, info.First)
	}
	p.start, p.backlog = int64(min(start, 1<<62)), int(info.Next-min(max(start, info.First), info.Next))
	return p, nil
}

func (p *position) Start() (offset int64, backlog int) { return p.start, p.backlog }

func (p *position) Store(ctx context.Context, offset int64, _ uint64) error {
	c := p.write
	c.Offset = offset
	r, err := p.broker.Propose(ctx, &c)
	switch {
	case err != nil:
		return err
	case r.Err == nil:
		p.write.IfMissing, p.write.IfEqual, p.write.Previous = false, true, offset
		return nil
	case r.Err.Code == command.ResourceLocked:
		return shovel.ErrOffsetChanged
	}
	return r.Err
}

func (p *position) Check() (err error) {
	w := &p.write
	p.broker.View(func(m *fsm.Machine) {
		if info, _ := m.Stream(w.VHost, w.Stream); info.ID != w.StreamID {
			err = fmt.Errorf("source stream %q was deleted", w.Stream)
		} else if stored, ok := m.StoredOffset(w.VHost, w.Stream, w.Name); !ok || stored.Offset != w.Previous {
			err = shovel.ErrOffsetChanged
		}
	})
	return err
}

// bookmarks implements shovel.Bookmarks with the bookmark of the shovel's parameter.
type bookmarks struct {
	broker Broker
	key    ShovelKey
}

func (b bookmarks) Load() (stored shovel.Bookmark) {
	b.broker.View(func(m *fsm.Machine) { stored = shovel.Bookmark(m.Bookmark(b.key.VHost, shovelComponent, b.key.Name)) })
	return stored
}

func (b bookmarks) Swap(ctx context.Context, previous, next shovel.Bookmark) error {
	r, err := b.broker.Propose(ctx, &command.BookmarkStore{
		VHost: b.key.VHost, Component: shovelComponent, Name: b.key.Name,
		Bookmark: command.Bookmark(next), Previous: command.Bookmark(previous),
	})
	switch {
	case err != nil || r.Err == nil:
		return err
	case r.Err.Code == command.ResourceLocked:
		return shovel.ErrOffsetChanged
	}
	return r.Err
}
