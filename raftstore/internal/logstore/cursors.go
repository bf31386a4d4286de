package logstore

import (
	"errors"
	"sync"

	"github.com/harepost/harepost/wal"
)

// maxIdleCursors bounds the cursors kept open between reads: two for followers that catch up, and
// two for the startup scan or other readers.
const maxIdleCursors = 4

// cursors is a pool of log cursors that makes sequential reads of old entries cheap. If all are in
// use, a reader gets a temporary cursor.
type cursors struct {
	log *wal.Log

	mu     sync.Mutex
	idle   []pooledCursor // least recently used first
	closed bool
}

// A pooledCursor is a cursor that has just read entry next-1.
type pooledCursor struct {
	cursor *wal.Cursor
	next   wal.Index
}

func (c *cursors) read(index uint64) (wal.Entry, error) {
	i := wal.Index(index)
	p, ok := c.take(i)
	if !ok {
		return wal.Entry{}, wal.ErrClosed
	}
	e, err := p.cursor.Read(i)
	if err == nil {
		p.next = i + 1
	}
	return e, errors.Join(err, c.put(p))
}

// take returns a cursor for reading entry i. It prefers a cursor at i or just after it, because
// raft rereads the last entry that it sent. In a full pool it falls back to the least recently
// used.
func (c *cursors) take(i wal.Index) (pooledCursor, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return pooledCursor{}, false
	}
	at := -1
	for n, p := range c.idle {
		if p.next == i || p.next == i+1 {
			at = n
		}
	}
	if at < 0 && len(c.idle) == maxIdleCursors {
		at = 0
	}
	if at < 0 {
		return pooledCursor{cursor: c.log.Cursor()}, true
	}
	p := c.idle[at]
	c.idle = append(c.idle[:at], c.idle[at+1:]...)
	return p, true
}

func (c *cursors) put(p pooledCursor) error {
	c.mu.Lock()
	if c.closed || len(c.idle) == maxIdleCursors {
		c.mu.Unlock()
		return p.cursor.Close()
	}
	c.idle = append(c.idle, p)
	c.mu.Unlock()
	return nil
}

// closeIdle closes the idle cursors, which may pin the disk space of deleted segments.
func (c *cursors) closeIdle() {
	c.mu.Lock()
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()
	for _, p := range idle {
		_ = p.cursor.Close() // the file was only read
	}
}

// close closes the idle cursors now, and the others when they are returned.
func (c *cursors) close() error {
	c.mu.Lock()
	idle := c.idle
	c.idle, c.closed = nil, true
	c.mu.Unlock()
	var err error
	for _, p := range idle {
		err = errors.Join(err, p.cursor.Close())
	}
	return err
}
