package schedpolicy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// roleVariable makes the test's own binary play a child process.
const roleVariable = "SCHEDPOLICY_TEST_ROLE"

func TestMain(m *testing.M) {
	switch os.Getenv(roleVariable) {
	case "":
		os.Exit(m.Run())
	case "policies":
		startThreads(8, func() {})
		fmt.Println(policies())
	case "batch":
		var err error
		startThreads(200, func() { err = SetBatch() })
		fmt.Println("SetBatch:", err)
		fmt.Println("own threads:", policies())
		fmt.Print("child: ", runChild("policies", (*exec.Cmd).Start))
		fmt.Print("child of StartNormal: ", runChild("policies", StartNormal))
		fmt.Println("own threads:", policies())
	case "refused":
		if err := forbidSetAttr(); err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(SetBatch())
	}
}

// startThreads starts n threads that live until the process exits. It calls the function meanwhile
// after half of them have started.
func startThreads(n int, meanwhile func()) {
	var first, all sync.WaitGroup
	first.Add(n / 2)
	all.Add(n)
	for i := range n {
		go func() {
			runtime.LockOSThread()
			if i < n/2 {
				first.Done()
			}
			all.Done()
			select {}
		}()
	}
	first.Wait()
	meanwhile()
	all.Wait()
}

// policies lists the policies that this process's threads have.
func policies() []string {
	names := map[uint32]string{unix.SCHED_NORMAL: "SCHED_OTHER", unix.SCHED_BATCH: "SCHED_BATCH"}
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return []string{err.Error()}
	}
	var seen []string
	for _, task := range tasks {
		thread, _ := strconv.Atoi(task.Name()) // the kernel's names are numbers
		attr, err := unix.SchedGetAttr(thread, 0)
		if errors.Is(err, unix.ESRCH) {
			continue // it has ended
		}
		if err != nil {
			return []string{err.Error()}
		}
		seen = append(seen, names[attr.Policy])
	}
	slices.Sort(seen)
	return slices.Compact(seen)
}

// runChild runs the test binary in a role and returns its output and any error text.
func runChild(role string, start func(*exec.Cmd) error) string {
	var out strings.Builder
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), roleVariable+"="+role)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		fmt.Fprintln(&out, err)
	}
	return out.String()
}

func TestSetBatchReachesAllThreadsAndStartNormalNone(t *testing.T) {
	const want = `SetBatch: <nil>
own threads: [SCHED_BATCH]
child: [SCHED_BATCH]
child of StartNormal: [SCHED_OTHER]
own threads: [SCHED_BATCH]
`
	if got := runChild("batch", StartNormal); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestSetBatchReportsThatTheKernelRefuses(t *testing.T) {
	const want = "schedpolicy: set SCHED_BATCH: operation not permitted\n"
	if got := runChild("refused", StartNormal); got != want {
		t.Errorf("with sched_setattr forbidden SetBatch returned %swant %s", got, want)
	}
}

// forbidSetAttr makes sched_setattr fail with EPERM in this process, as sandboxes do.
func forbidSetAttr() error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: unix.SYS_SCHED_SETATTR},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	return nil
}
