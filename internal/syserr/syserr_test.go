package syserr

import (
	"net"
	"syscall"
	"testing"
)

func TestIsRecognisesResetConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	far.(*net.TCPConn).SetLinger(0)
	far.Close()
	if _, err := near.Read(make([]byte, 1)); !Is(err, syscall.ECONNRESET) || Is(err, syscall.ENOSPC) {
		t.Errorf("%v: want a reset and nothing else", err)
	}
}
