package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// holdSocket listens like systemd, and returns the socket's descriptor and address.
func holdSocket(t *testing.T, network, address string) (*os.File, string) {
	t.Helper()
	ln, err := net.Listen(network, address)
	must.NoError(t, err)
	file, err := ln.(interface{ File() (*os.File, error) }).File()
	must.NoError(t, err)
	t.Cleanup(func() { file.Close(); ln.Close() })
	return file, ln.Addr().String()
}

// launchWith lets prepare change the command of every start.
func (s *serverProcess) launchWith(prepare func(*exec.Cmd)) {
	s.Launch = func(cmd *exec.Cmd) error {
		cmd.SysProcAttr = harness.ProcessAttributes(false)
		prepare(cmd)
		return cmd.Start()
	}
}

// passSockets passes the sockets to every process, as systemd does.
func (s *serverProcess) passSockets(sockets ...*os.File) {
	s.Program = append([]string{"sh", "-c", fmt.Sprintf(`LISTEN_PID=$$ LISTEN_FDS=%d exec "$@"`, len(sockets)), "sh"}, s.Program...)
	s.launchWith(func(cmd *exec.Cmd) { cmd.ExtraFiles = sockets })
}

func TestTenRestartsUnderLoadRefuseNoRequest(t *testing.T) {
	t.Parallel() // the test mostly waits
	hanging := startReceiver(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // lets the context end with the connection
		<-r.Context().Done()
	})
	socket, address := holdSocket(t, "tcp", "127.0.0.1:0")
	s := newServer(t, "--dev", "--listen", address, "--drain-timeout", "2s")
	s.passSockets(socket)
	s.start()
	key, url := s.devKey(), s.URL+"/v1/send"

	var accepted atomic.Int64
	var senders sync.WaitGroup
	sending, stop := context.WithCancel(t.Context())
	defer senders.Wait()
	defer stop()
	keeping := &http.Client{Transport: new(http.Transport)}
	defer keeping.CloseIdleConnections()
	for _, client := range []*http.Client{keeping, keeping, closingClient} { // none of them repeats a POST
		senders.Go(func() {
			for sending.Err() == nil {
				resp, text, err := exchange(cmdtest.Context(t), client, http.MethodPost, url, key, sendBody(hanging.URL(), ""))
				if err != nil || resp.StatusCode != http.StatusAccepted {
					t.Errorf("a request was refused: %v %s", err, text)
					return
				}
				accepted.Add(1)
				harnesstest.InjectDelay(5 * time.Millisecond)
			}
		})
	}
	for range 10 {
		before := accepted.Load()
		until(t, "the server accepts sends", func() (bool, string) { return accepted.Load() > before+20 || t.Failed(), s.logs() })
		s.stop()
		must.Equal(t, "the exit has waited for the hanging attempts", strings.Contains(s.logs(), "abandoning attempts"), false)
		s.start()
	}
	stop()
	senders.Wait()
	_, metrics := s.request(http.MethodGet, "/metrics", "", "")
	if want := fmt.Sprintf("\nharepost_deliveries_pending %d\n", accepted.Load()); !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %q", want)
	}
}

func TestServerAcceptsWhileAttemptsDrain(t *testing.T) {
	t.Parallel()
	target := startSlowTarget(t)
	s := startServer(t, "--dev", "--drain-timeout", "10m")
	key := s.devKey()
	s.send(key, target.URL())
	target.wait(t)
	s.signal(syscall.SIGTERM)
	s.waitLog("waiting for the running attempts")
	resp, text, err := exchange(t.Context(), http.DefaultClient, http.MethodPost, s.URL+"/v1/send", key, sendBody(target.URL(), ""))
	must.NoError(t, err)
	if resp.StatusCode != http.StatusAccepted || !resp.Close {
		t.Errorf("%s with the headers %v: %s", resp.Status, resp.Header, text)
	}
	close(target.respond)
	must.Equal(t, "exit status", s.wait(), exitOK)
	s.start()
	target.wait(t)
}

func TestPassedSocketsAreMatchedByAddress(t *testing.T) {
	t.Parallel()
	api, address := holdSocket(t, "tcp", "127.0.0.1:0")
	inboxes, inboxAddress := holdSocket(t, "tcp", "127.0.0.1:0")
	unix, path := holdSocket(t, "unix", filepath.Join(cmdtest.SocketDir(t), "api"))
	s := newServer(t, "--dev", "--listen", address, "--unix-socket", path)
	s.passSockets(unix, inboxes, api)
	s.launch()
	if status := s.wait(); status != exitUsage || !strings.Contains(s.logs(), "a socket on "+inboxAddress+", which is not") {
		t.Fatalf("with a socket that no flag names: status %d\n%s", status, s.logs())
	}

	s.Flags = append(s.Flags, "--inbox-listen", inboxAddress)
	s.start()
	status, _ := s.request(http.MethodPost, "/v1/send", s.devKey(), sendBody(s.URL, ""))
	must.Equal(t, "status of a send to the server itself", status, http.StatusBadRequest)
	resp, _, err := exchange(t.Context(), closingClient, http.MethodGet, "http://"+inboxAddress+"/v1/deliveries", s.devKey(), "")
	must.NoError(t, err)
	must.Equal(t, "status of the API at the inboxes' address", resp.StatusCode, http.StatusNotFound)
	must.Equal(t, "exit status over the Unix socket", runProcess(t, nil, "status", "--url", "unix://"+path).Status, exitOK)
	infos, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", s.Process.PID()))
	must.NoError(t, err)
	for _, name := range infos {
		var position, flags int
		text, _ := os.ReadFile(name) // it may have been closed
		n, _ := fmt.Sscanf(string(text), "pos: %d\nflags: %o", &position, &flags)
		if link, _ := os.Readlink(strings.Replace(name, "fdinfo", "fd", 1)); n == 2 && flags&syscall.O_CLOEXEC == 0 && strings.HasPrefix(link, "socket:") {
			t.Errorf("a child process would inherit the socket %s", name)
		}
	}
	s.stop()
	_, err = os.Stat(path)
	must.NoError(t, err) // the file is systemd's
}

func TestLogReaderCannotStopServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(reader, writer *os.File){
		"closed": func(reader, _ *os.File) { reader.Close() },
		"stalled": func(_, writer *os.File) {
			const getPipeSize = 1032 // F_GETPIPE_SZ
			size, _, _ := syscall.Syscall(syscall.SYS_FCNTL, writer.Fd(), getPipeSize, 0)
			_, err := writer.Write(make([]byte, size))
			must.NoError(t, err)
		},
	} {
		reader, writer, err := os.Pipe()
		must.NoError(t, err)
		t.Cleanup(func() { reader.Close(); writer.Close() })
		fault(reader, writer)
		s := newServer(t, "--dev")
		s.launchWith(func(cmd *exec.Cmd) { cmd.Stderr = writer })
		s.launch()
		if err := s.Ready(cmdtest.Context(t)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s.stop()
	}
}
