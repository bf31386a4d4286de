package terminal

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/harepost/harepost/internal/osfile"
)

// writerStartTime is how long HasUnreadText waits at an open, empty pipe. The programs of a pipeline start
// together, so the first may not have written yet. The pipe of ssh may stay empty for ever.
const writerStartTime = 200 * time.Millisecond

// HasUnreadText reports whether in is a pipe or socket with data, or a non-empty file at offset 0. It consumes
// nothing, because the input may belong to an enclosing shell loop.
func HasUnreadText(in any) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	switch {
	case info.Mode().IsRegular():
		at, err := f.Seek(0, io.SeekCurrent)
		return err == nil && at == 0 && info.Size() > 0 // a shell loop would have advanced the offset
	case info.Mode()&fs.ModeNamedPipe != 0 && SharesPipeWithParent(f):
		return osfile.PipeHasData(f, 0)
	case info.Mode()&fs.ModeNamedPipe != 0:
		return osfile.PipeHasData(f, writerStartTime)
	case info.Mode()&fs.ModeSocket != 0: // the pipes of Node.js and ksh
		return osfile.SocketHasData(f)
	}
	return false
}

// SharesPipeWithParent reports whether in is a pipe that is also the input of the parent process, as in
// "list | while read id; do harepost ...; done". Only Linux shows that. A file's offset tells the same.
func SharesPipeWithParent(in any) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	own, ownErr := f.Stat()
	parents, err := os.Stat(fmt.Sprintf("/proc/%d/fd/0", os.Getppid()))
	return ownErr == nil && err == nil && !own.Mode().IsRegular() && os.SameFile(own, parents)
}

// Interruptible returns a reader that reads from r until ctx is canceled. A blocked read(2)
// cannot be interrupted, so it is abandoned in a goroutine and its data is lost. Use it only where
// cancellation ends the command.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return interruptible{ctx, r} }

type interruptible struct {
	ctx context.Context
	r   io.Reader
}

// Read reads through a separate buffer, so that an abandoned read cannot write to p.
func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	type result struct {
		b   []byte
		err error
	}
	done := make(chan result, 1)
	size := len(p)
	go func() {
		b := make([]byte, size)
		n, err := i.r.Read(b)
		done <- result{b[:n], err}
	}()
	select {
	case got := <-done:
		return copy(p, got.b), got.err
	case <-i.ctx.Done():
		return 0, i.ctx.Err()
	}
}

// Input returns standard input as a reader that stops blocking when the command is interrupted.
func (sh *Shell) Input() io.Reader { return Interruptible(sh.Ctx, sh.In) }
