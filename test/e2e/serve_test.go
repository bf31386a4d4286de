package e2e

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestServeLogsCleanEndAfterSIGTERM(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	if status, text := s.request(http.MethodGet, "/readyz", "", ""); status != http.StatusOK {
		t.Errorf("/readyz: %d %s", status, text)
	}
	s.stop()
	if !strings.Contains(s.logs(), "everything accepted is on disk") {
		t.Errorf("the shutdown is not logged:\n%s", s.logs())
	}
}

func TestDevKeyWorksAfterRestart(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	first := startServer(t, "--dev", "--data-dir", data)
	key := first.devKey()
	id := first.send(key, cmdtest.RefusingURL())
	info, err := os.Stat(filepath.Join(data, devAccountFile))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the key: %v, %v; want mode 0600", info, err)
	}
	first.stop()
	if strings.Contains(first.logs(), key) {
		t.Error("the key was logged")
	}

	second := startServer(t, "--dev", "--data-dir", data)
	if second.devKey() != key {
		t.Error("the key changed after a restart")
	}
	if status, text := second.request(http.MethodGet, "/v1/deliveries/"+id, key, ""); status != http.StatusOK {
		t.Errorf("the delivery after a restart: %d %s", status, text)
	}
}

func TestServeRefusesUnknownVariableBeforeItTouchesData(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	r := runProcess(t, []string{"HAREPOST_RETAIN_MESSAGES=8760h"}, "serve", "--data-dir", dir, "--listen", "127.0.0.1:0")
	if _, err := os.Stat(dir); err == nil || r.Status != exitUsage || !strings.Contains(r.Stderr, "HAREPOST_RETENTION_MESSAGES") {
		t.Errorf("exit status %d, and the directory's error is %v:\n%s", r.Status, err, r.Stderr)
	}
}

func TestServeRefusesDirectoryOfRunningServer(t *testing.T) {
	t.Parallel()
	first := startServer(t, "--dev")
	refused := func() {
		t.Helper()
		second := runProcess(t, nil, "serve", "--data-dir", first.DataDir, "--listen", "127.0.0.1:0")
		if second.Status != exitFailed || !strings.Contains(second.Stderr, "another process has the directory open") {
			t.Errorf("exit status %d:\n%s", second.Status, second.Stderr)
		}
	}
	refused()
	// The directory stays locked even if the lock files are deleted.
	for _, name := range []string{walDir, stateDir} {
		if err := os.Remove(filepath.Join(first.DataDir, name, "LOCK")); err != nil {
			t.Fatal(err)
		}
	}
	refused()
	first.send(first.devKey(), cmdtest.RefusingURL())
}

func TestServeRefusesForeignDirectoryUnchanged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	thesis := filepath.Join(dir, "thesis.txt")
	if err := os.WriteFile(thesis, []byte("years of work"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(want, data string) {
		t.Helper()
		r := runProcess(t, nil, "serve", "--data-dir", data, "--listen", "127.0.0.1:0")
		if r.Status != exitFailed || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: status %d:\n%s", data, r.Status, r.Stderr)
		}
	}
	f("contains files that are not Harepost data", dir)
	f("not a directory", thesis)
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Errorf("the directory was changed: %v, %v", entries, err)
	}
}

func TestServeNamesDamagedSegment(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	s.send(s.devKey(), cmdtest.RefusingURL())
	s.Kill()
	segments, err := filepath.Glob(filepath.Join(s.DataDir, walDir, "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("no segments: %v", err)
	}
	// Damage the first segment's header, which cannot be mistaken for a torn tail.
	overwriteBytes(t, segments[0], 16, []byte("garbage"))

	r := runProcess(t, nil, "serve", "--data-dir", s.DataDir, "--listen", "127.0.0.1:0")
	if r.Status != exitFailed || !strings.Contains(r.Stderr, filepath.Base(segments[0])) || !strings.Contains(r.Stderr, "harepost check") {
		t.Errorf("status %d:\n%s", r.Status, r.Stderr)
	}
	r = runProcess(t, nil, "check", "--data-dir", s.DataDir)
	if r.Status != exitFailed || !strings.Contains(r.Stdout, filepath.Base(segments[0])) {
		t.Errorf("check: status %d:\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}

func TestCheckFindsDamagedStateTable(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	key := s.devKey()
	for range 20 {
		s.request(http.MethodPost, "/v1/send", key, fmt.Sprintf(`{"target":%q,"delay_ms":3600000}`, cmdtest.RefusingURL()))
	}
	s.stop() // flushes the state to its tables
	tables, err := filepath.Glob(filepath.Join(s.DataDir, stateDir, "*.sst"))
	if err != nil || len(tables) == 0 {
		t.Fatalf("no tables: %v", err)
	}
	if r := runProcess(t, nil, "check", "--data-dir", s.DataDir); r.Status != exitOK || !strings.Contains(r.Stdout, "20 queued") {
		t.Fatalf("before: status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	overwriteBytes(t, tables[0], 64, []byte("garbage")) // in its first data block
	r := runProcess(t, nil, "check", "--data-dir", s.DataDir)
	if r.Status != exitFailed || !strings.Contains(r.Stdout, filepath.Base(tables[0])) {
		t.Errorf("status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}

func TestServeNamesPortInUse(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	data := filepath.Join(t.TempDir(), "data")
	r := runProcess(t, nil, "serve", "--data-dir", data, "--listen", ln.Addr().String())
	if r.Status != exitFailed || !strings.Contains(r.Stderr, "--listen") || !strings.Contains(r.Stderr, "in use") {
		t.Errorf("status %d:\n%s", r.Status, r.Stderr)
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the data directory was created although the port is in use")
	}
}

func TestSignUpWithoutAdminTokenIsClosed(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	if status, text := s.request(http.MethodPost, "/v1/accounts", "", `{"name":"a"}`); status != http.StatusUnauthorized && status != http.StatusForbidden {
		t.Errorf("%d %s", status, text)
	}
	cmdtest.Eventually(t, "sign-up is closed", s.logs)
}

func TestAdminTokenCreatesAccountAndIsNotLogged(t *testing.T) {
	t.Parallel()
	const token = "a-long-and-secret-token"
	s := startServer(t, "--admin-token", token)
	if status, text := s.request(http.MethodPost, "/v1/accounts", token, `{"name":"a"}`); status != http.StatusCreated {
		t.Errorf("with the token: %d %s", status, text)
	}
	if status, _ := s.request(http.MethodPost, "/v1/accounts", "another", `{"name":"a"}`); status == http.StatusCreated {
		t.Error("another token was accepted")
	}
	s.stop()
	if strings.Contains(s.logs(), token) {
		t.Error("the token was logged")
	}
}

// A request from the server to itself would be trusted as local.
func TestSendToServerItselfIsRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	status, text := s.request(http.MethodPost, "/v1/send", s.devKey(), fmt.Sprintf(`{"target":%q}`, s.URL+"/v1/accounts"))
	if status != http.StatusBadRequest {
		t.Errorf("%d %s", status, text)
	}
}

// A slowTarget blocks its responses until the test releases them.
type slowTarget struct {
	*harness.Receiver
	reached chan struct{} // receives one value for each request
	respond chan struct{} // closed to respond to all
}

func startSlowTarget(t *testing.T) *slowTarget {
	t.Helper()
	s := &slowTarget{reached: make(chan struct{}, 16), respond: make(chan struct{})}
	s.Receiver = startReceiver(t, func(_ http.ResponseWriter, r *http.Request) {
		s.reached <- struct{}{}
		select {
		case <-s.respond:
		case <-r.Context().Done():
		}
	})
	return s
}

// wait waits until a request has arrived.
func (s *slowTarget) wait(t *testing.T) {
	t.Helper()
	select {
	case <-s.reached:
	case <-time.After(cmdtest.Timeout):
		t.Fatal("the target was not reached")
	}
}

func TestDrainWaitsForAttemptAndRecordsIt(t *testing.T) {
	t.Parallel()
	target := startSlowTarget(t)
	s := startServer(t, "--dev")
	key := s.devKey()
	id := s.send(key, target.URL())
	target.wait(t)
	s.signal(syscall.SIGTERM)
	s.waitLog("draining")
	close(target.respond)
	if status := s.wait(); status != exitOK {
		t.Fatalf("exit status %d\n%s", status, s.logs())
	}
	again := startServer(t, "--dev", "--data-dir", s.DataDir)
	if _, text := again.request(http.MethodGet, "/v1/deliveries/"+id, key, ""); !strings.Contains(text, `"status":"delivered"`) {
		t.Errorf("after the drain: %s", text)
	}
	if len(target.reached) != 0 {
		t.Error("the attempt was repeated although its outcome was recorded")
	}
}

func TestAttemptLongerThanDrainIsRepeated(t *testing.T) {
	t.Parallel() // the test mostly waits
	target := startSlowTarget(t)
	s := startServer(t, "--dev", "--drain-timeout", "1s")
	key := s.devKey()
	id := s.send(key, target.URL())
	target.wait(t)
	s.stop()
	close(target.respond)
	again := startServer(t, "--dev", "--data-dir", s.DataDir)
	target.wait(t)
	cmdtest.Eventually(t, "delivered", func() string {
		_, text := again.request(http.MethodGet, "/v1/deliveries/"+id, key, "")
		return text
	})
}

func TestDrainDelayServesRequestsWhileNotReady(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--drain-delay", "10m")
	key := s.devKey()
	s.signal(syscall.SIGTERM)
	s.waitLog("draining")
	cmdtest.Eventually(t, "503", func() string {
		status, _ := s.request(http.MethodGet, "/readyz", "", "")
		return fmt.Sprint(status)
	})
	s.send(key, cmdtest.RefusingURL())

	// A second signal does not wait for the delay.
	until(t, "the server has ended", func() (bool, string) {
		s.signal(syscall.SIGTERM)
		return !s.Running(), s.Process.State()
	})
	if status := s.Process.ExitCode(); status != 128+int(syscall.SIGTERM) {
		t.Errorf("a second SIGTERM ended it with exit status %d, want 143", status)
	}
}

func TestCheckReportsEveryMistakeAndTouchesNothing(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	if r := runProcess(t, nil, "serve", "--check", "--dev", "--listen", s.Address, "--data-dir", s.DataDir); r.Status != exitOK {
		t.Errorf("beside a running server: %+v", r)
	}
	dir := filepath.Join(t.TempDir(), "data")
	config := cmdtest.TempFile(t, "max-inflight = 5\ndrain-delay = soon\ndata-dir = "+dir+"\n")
	r := runProcess(t, []string{"HAREPOST_RATE_LIMIT=-1"}, "serve", "--check", "--config", config, "--egress-allow", "lan",
		"--max-headers", "0", "--encryption-key-file", filepath.Join(dir, "key"), "--source", "ftp://127.0.0.1/")
	for _, want := range []string{"line 1", "line 2", "--rate-limit", "--egress-allow", "--max-headers", "--encryption-key-file", "source", "7 mistakes"} {
		if r.Status != exitUsage || !strings.Contains(r.Stderr, want) {
			t.Errorf("want %q: %+v", want, r)
		}
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the data directory was created: %v", err)
	}
}
