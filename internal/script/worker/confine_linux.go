//go:build amd64 || arm64

package worker

import (
	"os"
	"runtime"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxDataBytes bounds the process, in case an interpreter's own limit fails.
const maxDataBytes = 768 << 20

// lowNice gives a slow script a sixth of another thread's share. At the lowest priority, large payloads
// would get no processor at all in a busy server.
const lowNice = 8

// confine limits the memory, and gives up all system calls that computing does not need. Each step is
// a further barrier behind the interpreter, so a kernel or container that refuses one is no error.
func confine(lowPriority bool) {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // the kernel must not choose the server
	if lowPriority {
		threads, _ := os.ReadDir("/proc/self/task") // a policy belongs to a thread, and new ones inherit it
		for _, t := range threads {
			id, _ := strconv.Atoi(t.Name())
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_BATCH, Nice: lowNice}, 0)
		}
	}
	for resource, limit := range map[int]uint64{unix.RLIMIT_DATA: maxDataBytes, unix.RLIMIT_CORE: 0, unix.RLIMIT_FSIZE: 0} {
		_ = unix.Setrlimit(resource, &unix.Rlimit{Cur: limit, Max: limit})
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == nil {
		filter := systemCallFilter()
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		_, _, _ = unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	}
}

// allowedCalls are those of the Go runtime, and of the C library's threads in a build with cgo.
var allowedCalls = []uint32{
	unix.SYS_READ, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_GETRUSAGE, unix.SYS_CLOSE,
	unix.SYS_MMAP, unix.SYS_MUNMAP, unix.SYS_MREMAP, unix.SYS_MADVISE, unix.SYS_MPROTECT, unix.SYS_BRK,
	unix.SYS_CLONE, unix.SYS_EXIT, unix.SYS_EXIT_GROUP, unix.SYS_SET_ROBUST_LIST, unix.SYS_RSEQ,
	unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_SIGALTSTACK, unix.SYS_RESTART_SYSCALL,
	unix.SYS_GETPID, unix.SYS_GETTID, unix.SYS_SCHED_YIELD, unix.SYS_SCHED_GETAFFINITY, unix.SYS_GETRANDOM,
	unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_CLOCK_GETTIME, unix.SYS_GETTIMEOFDAY,
	unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT, unix.SYS_EVENTFD2,
}

// systemCallFilter returns a seccomp program that fails all other calls with ENOSYS. Signals, with
// which the runtime preempts its threads, may go only to this process.
func systemCallFilter() []unix.SockFilter {
	const (
		load, equals, result = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K

		numberAt, architectureAt, firstArgumentAt = 0, 4, 16 // in struct seccomp_data
	)
	allow := unix.SockFilter{Code: result, K: unix.SECCOMP_RET_ALLOW}
	refuse := unix.SockFilter{Code: result, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)}
	architecture := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	filter := []unix.SockFilter{{Code: load, K: architectureAt}, {Code: equals, K: architecture, Jt: 1}, refuse, {Code: load, K: numberAt}}
	for _, call := range allowedCalls {
		filter = append(filter, unix.SockFilter{Code: equals, K: call, Jf: 1}, allow)
	}
	return append(filter, unix.SockFilter{Code: equals, K: unix.SYS_TGKILL, Jf: 3},
		unix.SockFilter{Code: load, K: firstArgumentAt}, unix.SockFilter{Code: equals, K: uint32(os.Getpid()), Jf: 1}, allow, refuse)
}
