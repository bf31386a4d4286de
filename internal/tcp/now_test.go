package tcp

import (
	"io"
	"runtime"
	"testing"
	"time"
)

func TestReceiveNowReportsNothingDataAndEnd(t *testing.T) {
	c, far := pair(t)
	read := func(peek bool) (text string, err error) {
		buf, n := make([]byte, 8), 0
		if err := c.Control(func(fd uintptr) { n, err = ReceiveNow(fd, buf, peek) }); err != nil {
			t.Fatal(err)
		}
		return string(buf[:n]), err
	}
	await := func() {
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); runtime.Gosched() {
			if _, err := read(true); err != ErrWouldBlock {
				return
			}
		}
	}
	expect := func(peek bool, want string, wantErr error) {
		t.Helper()
		if got, err := read(peek); got != want || err != wantErr {
			t.Fatalf("peek %t: got %q, %v; want %q, %v", peek, got, err, want, wantErr)
		}
	}
	expect(true, "", ErrWouldBlock)
	io.WriteString(far, "x")
	await()
	expect(true, "x", nil)
	expect(false, "x", nil)
	expect(false, "", ErrWouldBlock)
	far.Close()
	await()
	expect(true, "", io.EOF)
}
