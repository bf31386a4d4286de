//go:build amd64 || arm64

package script

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// withoutCall runs f on a thread that is refused a system call, as in a strict container. Children
// inherit that, and the thread ends with f.
func withoutCall(t *testing.T, number uint32, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		filter := []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: number, Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
			{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		}
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // or the next call fails
		if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
			t.Error(errno)
			return
		}
		f()
	}()
	<-done
}

func TestChildWithoutItsConfinementIsReported(t *testing.T) {
	p := NewPool(Options{Program: "/proc/self/exe", Children: 1, Logger: slog.New(slog.DiscardHandler)})
	p.margin = 5 * time.Minute
	defer p.Close()
	runInNewChild := func() {
		r, err := p.runIn(&p.proven, nil, &call{job: &Job{Code: "function handler() {}"}, limits: Limits{Time: time.Minute, MemoryBytes: quickMemory}})
		if err != nil || r.Status != Unchanged {
			t.Errorf("status %d, %v", r.Status, err)
			return
		}
		p.proven.retire(p.proven.idle[0])
	}
	for number, want := range map[uint32]string{unix.SYS_SECCOMP: "the seccomp filter", unix.SYS_PRLIMIT64: "the kernel's limit"} {
		withoutCall(t, number, runInNewChild)
		if missing := p.MissingBarriers(); len(missing) != 1 || !strings.Contains(missing[0], want) {
			t.Errorf("without call %d: %q", number, missing)
		}
		runInNewChild()
		if missing := p.MissingBarriers(); len(missing) != 0 {
			t.Errorf("with a confined child: %q", missing)
		}
	}
}
