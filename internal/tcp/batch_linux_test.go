//go:build !portable

package tcp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"
)

// heldBatcher returns a Batcher that sends a partial batch only in sendAfterYield.
func heldBatcher() *Batcher { return &Batcher{scheduled: true} }

func writeBatched(t *testing.T, b *Batcher, c *Conn, p []byte) {
	t.Helper()
	c.BatchResponse(b)
	if n, err := c.Write(p); n != len(p) || err != nil {
		t.Fatalf("wrote %d of %d bytes: %v", n, len(p), err)
	}
}

func TestBatchedRequestsGetTheirOwnResponses(t *testing.T) {
	var b Batcher
	var clients sync.WaitGroup
	for i := range 3 * batchWrites {
		c, far := pair(t)
		c.SetDeadline(time.Now().Add(time.Minute))
		clients.Go(func() { io.Copy(struct{ io.Writer }{far}, struct{ io.Reader }{far}) })
		clients.Go(func() {
			defer c.Close()
			for n := range 100 {
				want := fmt.Sprintf("request %d of connection %d", n, i)
				buf := []byte(want)
				c.BatchRequest(&b)
				c.Write(buf)
				clear(buf) // the batch must have its own copy
				if _, err := io.ReadFull(c, buf); err != nil || string(buf) != want {
					t.Errorf("got %q, %v; want %q", buf, err, want)
					return
				}
			}
		})
	}
	clients.Wait()
}

func TestBatchedWriteIsSentOnceBeforeLaterCalls(t *testing.T) {
	for name, test := range map[string]struct {
		then func(*Conn)
		want string
	}{
		"Write":      {func(c *Conn) { c.Write([]byte("b")); c.TCPConn.CloseWrite() }, "ab"},
		"CloseWrite": {func(c *Conn) { c.CloseWrite() }, "a"},
		"Close":      {func(c *Conn) { c.Close() }, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			b := heldBatcher()
			c, far := pair(t)
			writeBatched(t, b, c, []byte("a"))
			if c.queued.p == nil {
				t.Fatal("the write was not batched")
			}
			test.then(c)
			b.sendAfterYield()
			if got, err := io.ReadAll(far); string(got) != test.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, test.want)
			}
		})
	}
}

func TestBatchedResponseDoesNotHidePipelinedRequest(t *testing.T) {
	c, far := pair(t)
	c.SetDeadline(time.Now().Add(time.Minute))
	far.Write([]byte("12"))
	one := make([]byte, 1)
	c.Read(one)
	writeBatched(t, heldBatcher(), c, []byte("a"))
	if _, err := c.Read(one); err != nil || one[0] != '2' {
		t.Errorf("got %q, %v; want the second request", one, err)
	}
}

func TestBatchedRequestIsWithheldAfterUnreadBytes(t *testing.T) {
	c, far := pair(t)
	far.Write([]byte("12"))
	one := make([]byte, 1)
	c.Read(one)
	c.BatchRequest(new(Batcher))
	c.Write([]byte("a"))
	if n, err := c.Read(one); n != 0 || err == nil || !c.Withheld() {
		t.Errorf("read %d bytes, %v, withheld: %t", n, err, c.Withheld())
	}
	if n, _ := far.Read(one); n != 0 {
		t.Error("the request was sent")
	}
}

func TestFullSocketNeitherBlocksTheBatchNorLosesBytes(t *testing.T) {
	b := heldBatcher()
	c, far := pair(t)
	c.SetWriteBuffer(16 << 10)
	var want []byte
	for i := 0; c.sendQueued() == nil; i++ {
		p := bytes.Repeat([]byte{byte(i)}, MaxBatchedBytes-1)
		want = append(want, p...)
		writeBatched(t, b, c, p)
	}
	b.sendAfterYield()
	go c.CloseWrite()
	if got, err := io.ReadAll(far); !bytes.Equal(got, want) || err != nil {
		t.Errorf("got %d bytes, %v; want the %d written", len(got), err, len(want))
	}
}

func TestFailedBatchedWriteEndsTheRead(t *testing.T) {
	c, _ := pair(t)
	c.SetDeadline(time.Now().Add(time.Minute))
	c.TCPConn.CloseWrite() // makes sending fail
	c.BatchRequest(new(Batcher))
	c.Write([]byte("a"))
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a closed connection", err)
	}
}

func TestPortableWriteIsNeitherBatchedNorRaw(t *testing.T) {
	UsePortable()
	defer portable.Store(false)
	c, far := pair(t)
	writeBatched(t, heldBatcher(), c, []byte("a"))
	c.TCPConn.CloseWrite()
	if got, err := io.ReadAll(far); string(got) != "a" || err != nil {
		t.Errorf("got %q, %v; want the write without its batch", got, err)
	}
	_, err := c.Write([]byte("b"))
	if failed, ok := errors.AsType[*os.SyscallError](err); !ok || failed.Syscall != "write" {
		t.Errorf("a write after CloseWrite: %v, want an error of package net's system call", err)
	}
}
