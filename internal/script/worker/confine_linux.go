//go:build amd64 || arm64

package worker

import (
	"cmp"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/internal/script"
)

// lowNice gives a slow script a sixth of another thread's share. At the lowest priority, large payloads
// would get no processor at all in a busy server.
const lowNice = 8

// confine lets the process grow by growthBytes, and gives up all system calls that computing does not
// need. Each step is a further barrier behind the interpreter, so a kernel or container that refuses
// one stops no script, and the server reports it. spareBytes returns what is left of the growth.
func confine(growthBytes int64, lowPriority bool) (spareBytes func() int64, missing script.Barriers) {
	spareBytes, err := limitGrowth(growthBytes)
	if err != nil {
		missing |= script.MemoryLimit
	}
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // the kernel must not choose the server
	if lowPriority {
		threads, _ := os.ReadDir("/proc/self/task") // a policy belongs to a thread, and new ones inherit it
		for _, t := range threads {
			id, _ := strconv.Atoi(t.Name())
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_BATCH, Nice: lowNice}, 0)
		}
	}
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
	_ = unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{})
	if !filterSystemCalls() {
		missing |= script.CallFilter
	}
	return spareBytes, missing
}

// filterSystemCalls reports whether all threads have got the filter.
func filterSystemCalls() bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != nil {
		return false
	}
	filter := systemCallFilter()
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	failedThread, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	if errno != 0 || failedThread != 0 {
		return false
	}
	_, err := unix.Getcwd(make([]byte, 1)) // a sandbox may accept a filter without applying it
	return errors.Is(err, unix.ENOSYS)
}

// Mapped memory that a process hardly touches, and that therefore does not count towards its size.
const (
	startMappedBytes = 128 << 20 // assumed if /proc does not show it
	cgoMappedBytes   = 256 << 20 // the stacks of the C library's threads, and the race detector's tables
)

// limitGrowth makes the kernel refuse writable memory beyond bytes more than the process has now.
func limitGrowth(bytes int64) (spareBytes func() int64, err error) {
	statm, _ := unix.Open("/proc/self/statm", unix.O_RDONLY, 0) // stays open, because the filter forbids opening
	end := cmp.Or(mappedBytes(statm), startMappedBytes) + bytes
	limit := uint64(end)
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}) {
		limit += cgoMappedBytes
	}
	var inherited unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_DATA, &inherited) == nil {
		limit = min(limit, inherited.Max) // which cannot be raised
	}
	return func() int64 { return end - mappedBytes(statm) }, unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: limit, Max: limit})
}

// mappedBytes returns the memory that counts towards RLIMIT_DATA, or 0 if it is unknown.
func mappedBytes(statm int) int64 {
	const dataField = 5
	var buf [160]byte
	n, _ := unix.Pread(statm, buf[:], 0)
	fields := strings.Fields(string(buf[:max(n, 0)]))
	if len(fields) <= dataField {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[dataField], 10, 64)
	return pages * int64(os.Getpagesize())
}

// allowedCalls are the system calls that the Go runtime needs, and that the C library's threads need in
// a build with cgo.
var allowedCalls = []uint32{
	unix.SYS_READ, unix.SYS_PREAD64, unix.SYS_WRITE, unix.SYS_FUTEX, unix.SYS_GETRUSAGE, unix.SYS_CLOSE,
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
