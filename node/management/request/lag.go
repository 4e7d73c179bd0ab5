package request

import (
	"time"

	"warren/fsm"
)

// A Lag is how far a position is behind the end of a stream.
type Lag struct {
	Position uint64  // offset of the next message, not below the oldest one
	Messages uint64  // from there to the end
	Seconds  float64 // age of the message at the position; 0 at the end
}

// lagReadTime limits how long one request reads messages from disk to learn their age.
const lagReadTime = 250 * time.Millisecond

// Lags computes the lags of one request.
type Lags struct {
	view Viewer
	read time.Duration // so far, from disk
}

// Lags returns a Lags for one request.
func (v Viewer) Lags() *Lags { return &Lags{view: v} }

// Of returns the lag of a position. Describe the stream before asking for the position: otherwise
// messages that arrive in between count as lag. After lagReadTime, the age of a message on disk is
// that of its run, which may be too high.
func (l *Lags) Of(vhost, name string, stream *fsm.StreamInfo, position uint64) Lag {
	lag := Lag{Position: max(position, stream.First)}
	if lag.Position >= stream.Next {
		return lag
	}
	lag.Messages = stream.Next - lag.Position
	var part *fsm.StreamPart
	var offset int64
	l.view(func(m *fsm.Machine) {
		part, _ = m.ReadStream(vhost, name, &fsm.StreamQuery{ID: stream.ID, From: lag.Position})
		offset = m.ClockOffset()
	})
	if part == nil {
		return lag
	}
	at := part.RunStart()
	if part.InMemory() || l.read < lagReadTime {
		began := time.Now()
		if some, _, _ := part.Read(); len(some) > 0 { // it fails if retention has just removed the run
			at = some[0].At
		}
		l.read += time.Since(began)
	}
	lag.Seconds = max(0, float64(time.Now().UnixMilli()+offset-at)/1000)
	return lag
}
