package mqtt

import (
	"io"

	"warren/protocol/buffer"
)

// minReadBuffer is small, because a node has many idle clients that only send pings.
const minReadBuffer = 512

// A Reader reads control packets. It is not safe for concurrent use.
type Reader struct {
	buffer.Reader
	most    int     // bytes of a packet
	version Version // 0 until SetVersion
	lost    error   // the stream cannot be followed any more: every further read fails
}

// NewReader returns a Reader of r for packets of at most so many bytes, headers included.
func NewReader(r io.Reader, most int) *Reader {
	return &Reader{Reader: buffer.NewReader(r, minReadBuffer), most: most}
}

// SetMost sets the size of the largest packet that is accepted.
func (r *Reader) SetMost(n int) { r.most = n }

// SetVersion sets the version of the packets that follow CONNECT.
func (r *Reader) SetVersion(v Version) { r.version = v }

// ReadPacket returns the next packet. It is valid until the next call of ReadPacket or Fill.
//
// An *Error means that the stream cannot be followed: further calls return it too. An error of the
// underlying reader is returned unchanged. Nothing is lost: after a timeout ReadPacket may be
// called again.
func (r *Reader) ReadPacket() (Packet, error) {
	for {
		p, size, err := r.Peek()
		if err != nil {
			return Packet{}, err
		}
		if size > 0 {
			r.Take(size)
			return p, nil
		}
		if err := r.Fill(); err != nil {
			return Packet{}, err
		}
	}
}

// Fill reads at least one byte.
func (r *Reader) Fill() error { return r.Reader.Fill(r.whole()) }

// Peek returns the next packet and its size, which is for Take, if the whole packet is in the
// buffer. Otherwise the size is 0. An error is an *Error, as from ReadPacket.
func (r *Reader) Peek() (p Packet, size int, err error) {
	if r.lost != nil {
		return p, 0, r.lost
	}
	b := r.Unread()
	if len(b) < 2 {
		return p, 0, nil
	}
	p = Packet{Type: Type(b[0] >> 4), Flags: b[0] & 15}
	n, header, err := parseLength(b[1:])
	switch {
	case p.Type == 0:
		err = malformed("type 0")
	case err != nil:
	case header == 0:
		return p, 0, nil
	case 1+header+n > r.most && p.Type == CONNECT && len(b) < 1+header+versionEnd:
		return p, 0, nil // ConnectVersion needs more
	case 1+header+n > r.most:
		err = Errorf(PacketTooLarge, "a %s packet of %d bytes, the limit is %d", p.Type, 1+header+n, r.most)
	case r.version != V31: // 3.1 sets DUP on any repeated packet, and ignores unused flags
		err = p.checkFlags()
	}
	if err != nil {
		r.lost = err
		return Packet{}, 0, err
	}
	size = 1 + header + n
	if len(b) < size {
		return p, 0, nil
	}
	p.Body = b[1+header : size : size]
	return p, size, nil
}

// versionEnd is how many bytes of a CONNECT packet's body tell its version, from 3.1.1 on.
const versionEnd = 7

// ConnectVersion returns the version of a CONNECT packet that is too large, or 0 if the unread
// bytes begin with anything else.
func (r *Reader) ConnectVersion() Version {
	b := r.Unread()
	if len(b) < 2 || Type(b[0]>>4) != CONNECT {
		return 0
	}
	_, header, _ := parseLength(b[1:])
	m, _ := ParseConnect(Packet{Type: CONNECT, Body: b[1+header:]})
	return m.Version
}

// whole returns the size of the packet that the buffer begins with, or 0 if it is unknown.
func (r *Reader) whole() int {
	b := r.Unread()
	if len(b) < 2 {
		return 0
	}
	n, header, err := parseLength(b[1:])
	if err != nil || header == 0 {
		return 0
	}
	return 1 + header + n
}
