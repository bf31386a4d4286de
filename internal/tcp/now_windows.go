package tcp

import (
	"io"
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// pollRequest is Winsock's WSAPOLLFD.
type pollRequest struct {
	socket          uintptr
	events, results int16
}

const pollReadable = 0x100 // POLLRDNORM

// ReceiveNow reads into p, which must not be empty, without waiting; with peek the
// bytes stay in the socket. It returns ErrWouldBlock when there is nothing and io.EOF
// when the peer has closed.
func ReceiveNow(fd uintptr, p []byte, peek bool) (int, error) {
	// Go's sockets are in blocking mode on Windows, so poll first to avoid a blocking read.
	request := pollRequest{socket: fd, events: pollReadable}
	switch ready, _, err := wsaPoll.Call(uintptr(unsafe.Pointer(&request)), 1, 0); {
	case int32(ready) < 0:
		return 0, os.NewSyscallError("wsapoll", err)
	case int32(ready) == 0:
		return 0, ErrWouldBlock
	}
	var n, flags uint32
	if peek {
		flags = windows.MSG_PEEK
	}
	buf := windows.WSABuf{Len: uint32(min(len(p), math.MaxInt32)), Buf: &p[0]}
	if err := windows.WSARecv(windows.Handle(fd), &buf, 1, &n, &flags, nil, nil); err != nil {
		return 0, os.NewSyscallError("wsarecv", err)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return int(n), nil
}
