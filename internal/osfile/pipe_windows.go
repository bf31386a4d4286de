package osfile

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var peekNamedPipe = windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")

// PipeHasData reports whether a pipe holds unread bytes. It neither reads nor waits.
func PipeHasData(f *os.File, _ time.Duration) bool {
	var available uint32
	ok, _, _ := peekNamedPipe.Call(f.Fd(), 0, 0, 0, uintptr(unsafe.Pointer(&available)), 0)
	return ok != 0 && available > 0
}

// SocketHasData reports false: programs on Windows get their input through pipes.
func SocketHasData(*os.File) bool { return false }
