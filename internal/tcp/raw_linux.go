//go:build !portable

package tcp

import (
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxRawBytes bounds a raw system call. A longer copy would hold up the Go scheduler.
const maxRawBytes = 64 << 10

// transfers holds the state of the reads and writes in progress.
type transfers struct {
	reading, sending transfer
	queued           queuedWrite
}

func (s *transfers) prepare() {
	s.reading.call = s.receive
	s.sending.call = s.sending.send
	s.queued.control = s.queued.checkAndSend
}

// A transfer holds a system call's arguments and results, so that the call allocates nothing.
type transfer struct {
	call  func(fd uintptr) (done bool) // for RawConn: false waits until the socket is ready
	p     []byte
	n     int
	errno syscall.Errno
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 || !Raw() {
		return c.TCPConn.Read(p)
	}
	t := &c.reading
	t.p, t.n, t.errno = p, 0, 0
	err := c.raw.Read(t.call)
	t.p = nil
	switch {
	case err != nil:
		return 0, err
	case t.errno != 0:
		return 0, c.failed("read", "recvfrom", t.errno)
	case t.n == 0:
		c.Flush() // the caller closes next, and a half-closed peer may still be reading
		return 0, io.EOF
	}
	return t.n, nil
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.Flush()
	batcher := c.queued.batcher
	c.queued.batcher = nil
	switch {
	case len(p) == 0 || !Raw():
		return c.TCPConn.Write(p)
	case batcher != nil && len(p) <= MaxBatchedBytes:
		batcher.add(c, p)
		return len(p), nil
	}
	t := &c.sending
	t.p, t.n, t.errno = p, 0, 0
	err := c.raw.Write(t.call)
	t.p = nil
	if err == nil && t.errno != 0 {
		err = c.failed("write", "sendto", t.errno)
	}
	return t.n, err
}

func (c *Conn) failed(op, call string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(call, errno)}
}

func (s *transfers) receive(fd uintptr) bool {
	// RawConn.Read has reset the poller's event by now, so the response to a request that is
	// still unsent is certain to wake it.
	if s.queued.unchecked.Load() {
		return false
	}
	t := &s.reading
	t.n, t.errno = receive(fd, t.p, 0)
	return t.errno != unix.EAGAIN
}

func (t *transfer) send(fd uintptr) bool {
	for t.n < len(t.p) {
		n, errno := call(unix.SYS_SENDTO, fd, t.p[t.n:], unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
		if errno != 0 {
			t.errno = errno
			return errno != unix.EAGAIN
		}
		t.n += n
		t.errno = 0
	}
	return true
}

// receive reads into p, which must not be empty, without blocking. It returns EAGAIN if there is no
// data, and 0 bytes at the end of the stream. flags may include MSG_PEEK.
func receive(fd uintptr, p []byte, flags int) (int, syscall.Errno) {
	return call(unix.SYS_RECVFROM, fd, p, flags|unix.MSG_DONTWAIT)
}

// call makes a system call that cannot block.
func call(number, fd uintptr, p []byte, flags int) (int, syscall.Errno) {
	for {
		var n uintptr
		var errno syscall.Errno
		if raceDetector && flags&unix.MSG_PEEK == 0 {
			n, errno = readOrWrite(number, fd, p)
		} else if len(p) <= maxRawBytes && Raw() {
			n, _, errno = syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), uintptr(flags), 0, 0)
		} else {
			n, _, errno = syscall.Syscall6(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), uintptr(flags), 0, 0)
		}
		if errno == unix.EINTR {
			continue
		}
		runtime.KeepAlive(p)
		if errno != 0 {
			return 0, errno
		}
		return int(n), 0
	}
}

// readOrWrite makes the call through package syscall, which tells the race detector that
// a write happens before the read of its bytes.
func readOrWrite(number, fd uintptr, p []byte) (uintptr, syscall.Errno) {
	transfer := syscall.Read
	if number == unix.SYS_SENDTO {
		transfer = syscall.Write
	}
	n, err := transfer(int(fd), p)
	errno, _ := err.(syscall.Errno)
	return uintptr(n), errno
}
