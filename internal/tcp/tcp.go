// Package tcp reads and writes TCP connections with less CPU overhead than package net.
//
// net.TCPConn uses the read and write system calls, which pass through the kernel's file layer. The
// Go runtime also assumes that they may block: it prepares to hand off the processor and keeps its
// monitor thread awake. But Go's sockets never block. A [Conn] therefore calls recv and send as raw
// system calls, without notifying the runtime, and waits in the network poller as usual. Deadlines,
// Close and errors behave as for any net.Conn.
//
// Only Linux has this path. On other systems, and with the build tag "portable", or after
// [UsePortable], a Conn reads and writes as a net.TCPConn does.
//
// Socket I/O takes a third of the CPU time of a send. The raw system calls save 4 % of a busy server's
// CPU time, and a [Batcher] saves more. At any time, one goroutine may read from a connection and one
// goroutine may write to it.
package tcp

import (
	"net"
	"sync/atomic"
	"syscall"
)

var portable atomic.Bool

// UsePortable turns raw system calls and batches off for the whole process. Call it before the
// first connection is made.
func UsePortable() { portable.Store(true) }

// Raw reports whether connections use raw system calls and batches.
func Raw() bool { return MaxBatchedBytes > 0 && !portable.Load() }

// A Conn is a TCP connection. Make one with [New].
type Conn struct {
	*net.TCPConn
	raw syscall.RawConn
	transfers
}

// New wraps c, which must not be used directly afterwards.
func New(c *net.TCPConn) (*Conn, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &Conn{TCPConn: c, raw: raw}
	s.prepare()
	return s, nil
}

// Control calls f with the connection's descriptor, see syscall.RawConn.
func (c *Conn) Control(f func(fd uintptr)) error { return c.raw.Control(f) }
