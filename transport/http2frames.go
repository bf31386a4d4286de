package transport

import (
	"encoding/binary"
	"net"
	"sync/atomic"
)

// http2FrameBytes bounds the frames of HTTP/2 in both directions. It is the size that every peer
// must accept.
const http2FrameBytes = 16 << 10

// From RFC 9113, sections 4.1 and 6.5.
const (
	frameHeaderBytes    = 9
	frameSettings       = 4
	settingBytes        = 6 // an identifier of two bytes, and a value
	settingMaxFrameSize = 5
)

// smallFrames is an HTTP/2 connection whose server appears to accept only frames of
// http2FrameBytes. net/http sizes its buffers by the server's setting, and has no option against
// that. A server could thus make each attempt hold a megabyte beside the shared payload.
type smallFrames struct {
	net.Conn
	header  [frameHeaderBytes]byte
	have    int    // bytes of header seen
	at      int    // bytes of the frame's payload seen
	setting uint16 // the identifier of the current setting

	wasReset atomic.Bool // Write has hidden a reset, so the connection must not be kept
}

// Read implements net.Conn, and replaces the value of SETTINGS_MAX_FRAME_SIZE.
func (c *smallFrames) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		taken := copy(c.header[c.have:], rest)
		if c.have, rest = c.have+taken, rest[taken:]; c.have < frameHeaderBytes {
			break
		}
		length := int(binary.BigEndian.Uint32(c.header[:]) >> 8)
		part := rest[:min(len(rest), length-c.at)]
		if c.header[3] == frameSettings {
			c.replaceFrameSize(part)
		}
		if c.at, rest = c.at+len(part), rest[len(part):]; c.at == length {
			c.have, c.at = 0, 0
		}
	}
	return n, err
}

// Write implements net.Conn, but hides that the server has reset the connection. net/http would give
// up before it has read a response that came first. Read reports the end.
func (c *smallFrames) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if reset(err) {
		c.wasReset.Store(true)
		return len(p), nil
	}
	return n, err
}

// replaceFrameSize edits a part of a SETTINGS frame's payload, which begins at c.at.
func (c *smallFrames) replaceFrameSize(part []byte) {
	for i, b := range part {
		if place := (c.at + i) % settingBytes; place < 2 {
			c.setting = c.setting<<8 | uint16(b)
		} else if c.setting == settingMaxFrameSize {
			part[i] = byte(uint32(http2FrameBytes) >> (8 * (settingBytes - 1 - place)))
		}
	}
}
