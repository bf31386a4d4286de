package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A recoveryStep is a step of the recovery, which begins when the server opens a file.
type recoveryStep struct {
	name  string
	file  string // in the data directory
	lease int    // F_WRLCK blocks every open of the file, F_RDLCK only an open for writing
}

// recoverySteps are in the order of the recovery.
var recoverySteps = []recoveryStep{
	{"opening the state", stateDir + "/LOCK", unix.F_WRLCK},
	{"checking and cleaning the log", walDir + "/LOCK", unix.F_WRLCK},
	{"writing meta and copying the tail", walDir + "/meta", unix.F_RDLCK},
	{"replaying the log", statisticsFile, unix.F_WRLCK},
}

// statisticsFile is read just before the replay. A clean stop writes it.
const statisticsFile = "stats/hours"

// A kill during recovery changes nothing: the next start finds the same data.
func TestKillsDuringRecoveryLoseNothing(t *testing.T) {
	t.Parallel()
	random := randtest.Source(t)
	rounds := randtest.Scaled(t, 3)
	s := startLoadedServer(t)
	s.start(16, 20*time.Millisecond)
	s.waitAcknowledged(s.server.logs)
	s.server.stop() // writes statisticsFile
	s.settle()
	s.server.start()
	for range rounds {
		harnesstest.InjectDelay(between(random, 200*time.Millisecond, 600*time.Millisecond))
		s.waitAcknowledged(s.server.logs)
		s.kill()
		for step := range len(recoverySteps) - 1 {
			s.killInRecovery(step, between(random, 0, 3*time.Millisecond))
		}
		s.killInRecovery(len(recoverySteps)-1, 0)
		s.server.start()
	}
	s.finishAndCheck()
}

// killInRecovery starts the server, and kills it at a delay after the beginning of a step. However
// late the kill comes, the server cannot begin the next step. The last step has no such bound, so the
// server is killed while it waits to begin that step.
func (s *loadedServer) killInRecovery(step int, delay time.Duration) {
	s.t.Helper()
	var gates []*fileGate
	for _, next := range recoverySteps[step:min(step+2, len(recoverySteps))] {
		g := closeFileGate(s.t, filepath.Join(s.server.DataDir, next.file), next.lease)
		defer g.open()
		gates = append(gates, g)
	}
	name := recoverySteps[step].name
	s.server.launch()
	until(s.t, "the server begins "+name, func() (bool, string) {
		return gates[0].isReached() || !s.server.Running(), s.server.logs()
	})
	if len(gates) > 1 {
		gates[0].open()
		harnesstest.InjectDelay(delay)
	}
	s.kill()
	if status := s.server.Process.ExitCode(); status != -1 {
		s.t.Fatalf("a start after a kill exited by itself with status %d:\n%s", status, s.server.logs())
	}
	if logs := s.server.logs(); strings.Contains(logs, `"log replayed"`) {
		s.t.Fatalf("the kill for %q came after the recovery:\n%s", name, logs)
	}
}

// A fileGate blocks another process in its open of a file. It is a lease, as in fcntl(2), which the
// kernel honors for 45 seconds by default.
type fileGate struct {
	t     *testing.T
	file  *os.File // nil once the gate is open
	lease int
}

func closeFileGate(t *testing.T, path string, lease int) *fileGate {
	t.Helper()
	file, err := os.Open(path)
	must.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	// A child that another test is starting may still share the descriptor of an earlier gate.
	until(t, "no other process has opened "+path, func() (bool, string) {
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, lease)
		return !errors.Is(err, unix.EAGAIN), "the lease is refused"
	})
	if errors.Is(err, unix.EINVAL) {
		harnesstest.Missing(t, "set TMPDIR to a file system that has leases: %v", err)
	}
	must.NoError(t, err)
	return &fileGate{t: t, file: file, lease: lease}
}

// isReached reports whether a process has begun to open the file.
func (g *fileGate) isReached() bool {
	g.t.Helper()
	lease, err := unix.FcntlInt(g.file.Fd(), unix.F_GETLEASE, 0)
	must.NoError(g.t, err)
	return lease != g.lease // the kernel reports the lease that the other process can tolerate
}

// open lets the process continue. It may be called twice.
func (g *fileGate) open() {
	g.t.Helper()
	if g.file == nil {
		return
	}
	// Close alone would not do: a child that another test is starting may share the descriptor.
	_, err := unix.FcntlInt(g.file.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	must.NoError(g.t, errors.Join(err, g.file.Close()))
	g.file = nil
}
