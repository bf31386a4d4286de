package bench

import (
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"
)

// A parking holds connections that never get a response, and closes each when its peer does. A
// connection costs a descriptor and a map entry; one goroutine watches them all with epoll.
type parking struct {
	epoll, wake int
	max         int
	ended       chan struct{}

	mu     sync.Mutex
	parked map[int]*door // by file descriptor
	closed bool
}

func newParking(most int) (*parking, error) {
	p := &parking{max: most, parked: make(map[int]*door), ended: make(chan struct{})}
	var err error
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, fmt.Errorf("bench: receiver: make an epoll set: %w", err)
	}
	if p.wake, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: receiver: make an event: %w", err), unix.Close(p.epoll))
	}
	if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, p.wake, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(p.wake)}); err != nil {
		return nil, errors.Join(fmt.Errorf("bench: receiver: watch an event: %w", err), unix.Close(p.wake), unix.Close(p.epoll))
	}
	go p.watch()
	return p, nil
}

// park takes over the socket of c and closes c. If the lot is full, the socket is closed too.
func (p *parking) park(c *doorConn) {
	defer c.Close()
	raw, err := c.SyscallConn()
	if err != nil {
		return // already closed
	}
	fd := -1
	// The duplicate keeps the socket open after c is closed.
	err = raw.Control(func(own uintptr) {
		if n, err := unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0); err == nil {
			fd = n
		}
	})
	if err != nil || fd < 0 {
		return
	}
	if !p.keep(fd, c.door) {
		_ = unix.Close(fd)
	}
}

func (p *parking) keep(fd int, d *door) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.parked) >= p.max {
		return false
	}
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP, Fd: int32(fd)}
	if unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, fd, &event) != nil {
		return false
	}
	p.parked[fd] = d
	return true
}

// count returns the number of parked connections.
func (p *parking) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.parked)
}

// clear closes the connections of an endpoint.
func (p *parking) clear(d *door) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for fd, of := range p.parked {
		if of == d {
			p.dropLocked(fd)
		}
	}
}

func (p *parking) dropLocked(fd int) {
	delete(p.parked, fd)
	_ = unix.Close(fd) // also removes it from the epoll set
}

// watch discards incoming data and closes connections whose peer has closed.
func (p *parking) watch() {
	defer close(p.ended)
	events := make([]unix.EpollEvent, 256)
	scratch := make([]byte, 64<<10)
	for {
		n, err := unix.EpollWait(p.epoll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return // closed
		}
		for _, e := range events[:max(n, 0)] {
			if int(e.Fd) == p.wake {
				return
			}
			p.read(int(e.Fd), scratch)
		}
	}
}

// read discards pending data without blocking, and closes the connection at EOF. It holds the lock
// so that the descriptor cannot be reused meanwhile.
func (p *parking) read(fd int, scratch []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ok := p.parked[fd]; !ok {
		return // already dropped
	}
	n, err := unix.Read(fd, scratch)
	if n > 0 || errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return
	}
	p.dropLocked(fd)
}

// Close closes all connections and waits for the goroutine. It may be called
// twice.
func (p *parking) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil
	}
	p.closed = true
	for fd := range p.parked {
		p.dropLocked(fd)
	}
	p.mu.Unlock()
	_, err := unix.Write(p.wake, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	if err != nil {
		return fmt.Errorf("bench: receiver: end the parking: %w", err)
	}
	<-p.ended
	return errors.Join(unix.Close(p.wake), unix.Close(p.epoll))
}
