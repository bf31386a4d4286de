package transport

import (
	"net"
	"sync"
	"time"
)

const (
	// A request whose timeout is above longTimeout may wait in silence for hours.
	longTimeout = 30 * time.Second
	// maxSetupTime bounds its connect and handshake, for which a slow receiver needs no more time.
	maxSetupTime = 20 * time.Second
)

// longKeepAlive keeps address translators and firewalls from forgetting a silent connection, which
// many do after four to six minutes. It also ends the wait for a vanished receiver in three minutes.
var longKeepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Minute, Interval: 15 * time.Second, Count: 8}

// setupDeadline returns when a connection that is begun at began must be ready.
func (r *Request) setupDeadline(res *Result, began time.Time) time.Time {
	deadline := r.deadline(res)
	if limit := began.Add(maxSetupTime); r.Timeout > longTimeout && r.Job && limit.Before(deadline) {
		return limit
	}
	return deadline
}

// keepAlive turns on TCP keep-alive, before the connection's first long wait.
func (c *conn) keepAlive() {
	if !c.keptAlive {
		c.keptAlive = true
		c.socket.SetKeepAliveConfig(longKeepAlive)
	}
}

// An Interrupt lets another goroutine end an attempt before its deadline. Its zero value is ready
// for use, and it serves one attempt at a time.
type Interrupt struct {
	mu      sync.Mutex
	fired   bool
	conn    *conn // nil outside an exchange
	closing sync.WaitGroup
}

// Fire ends the attempt with a Local timeout, unless its outcome is known. It does not wait. An attempt
// that is still connecting ends when it has connected.
func (i *Interrupt) Fire() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.fired = true
	if i.conn != nil {
		i.closing.Go(i.conn.abort) // closing waits for the connection's reader
	}
}

// Reset undoes Fire, for the next attempt.
func (i *Interrupt) Reset() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.fired = false
}

// attach makes Fire close c, and reports whether the attempt may continue. i may be nil.
func (i *Interrupt) attach(c *conn) bool {
	if i == nil {
		return true
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.fired {
		i.conn = c
	}
	return !i.fired
}

// detach undoes attach, and reports whether the connection was closed.
func (i *Interrupt) detach() (fired bool) {
	if i == nil {
		return false
	}
	i.mu.Lock()
	fired, i.conn = i.fired, nil
	i.mu.Unlock()
	if fired {
		i.closing.Wait()
	}
	return fired
}
