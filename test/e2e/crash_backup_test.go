package e2e

import (
	"bufio"
	"bytes"
	cryptorand "crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

// backupTemporary is the directory in which a server prepares a backup.
const backupTemporary = "backup.tmp"

// noise returns incompressible text of the given size.
func noise(bytes int) string {
	raw := make([]byte, bytes*3/4)
	cryptorand.Read(raw)
	return base64.StdEncoding.EncodeToString(raw)
}

// checkAbsent fails the test if a file exists.
func checkAbsent(t *testing.T, when, file string) {
	t.Helper()
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %s exists (%v)", when, file, err)
	}
}

// A backupStream is the response to GET /v1/backup.
type backupStream struct {
	first chan struct{} // closed on the first byte or on failure
	ended chan struct{}

	head sync.Once
	took time.Duration // time to first byte; 0 if none arrived
	got  bytes.Buffer  // the tar archive; read it only after the response ends
	err  error         // nil for a complete response
}

// requestBackup sends the request and returns without waiting for the response.
func (s *crashServer) requestBackup() *backupStream {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.server.Address)
	if err != nil {
		s.t.Fatal(err)
	}
	b := &backupStream{first: make(chan struct{}), ended: make(chan struct{})}
	began := time.Now()
	fmt.Fprintf(conn, "GET /v1/backup HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", testAdminToken)
	go func() {
		defer close(b.ended)
		defer conn.Close()
		defer b.head.Do(func() { close(b.first) })
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			b.err = err
			return
		}
		if resp.StatusCode != http.StatusOK {
			b.err = errors.New(resp.Status)
			return
		}
		b.head.Do(func() { b.took = time.Since(began); close(b.first) })
		_, b.err = io.Copy(&b.got, resp.Body)
	}()
	return b
}

// waitBegun waits until the server has created the backup's temporary directory or has responded.
func (b *backupStream) waitBegun(unfinished string) {
	for {
		if _, err := os.Lstat(unfinished); err == nil {
			return
		}
		select {
		case <-b.first:
			return
		case <-time.After(time.Millisecond): // the server is another process
		}
	}
}

// The server is killed at a random point of a backup under load, including before its first byte. A
// partial response is never mistaken for a backup, no acknowledged send is lost, and the next
// backup succeeds.
func TestKillDuringABackupUnderLoad(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t, "--admin-token", testAdminToken)
	var mu sync.Mutex
	bodies := map[string]string{} // bodies of acknowledged sends, by id
	text := noise(400 << 10)
	send := func(body string) {
		r := s.callAs(s.key, "POST", "/v1/send", sendBody(s.target("/later"), `"delay_ms":3600000,"body":"`+body+`"`), nil)
		if r.status == http.StatusAccepted {
			mu.Lock()
			defer mu.Unlock()
			bodies[r.response["queue_id"].(string)] = body
		}
	}
	for i := range 40 {
		send(text[i:])
	}
	var load sync.WaitGroup
	ended := make(chan struct{})
	for i := range 2 {
		load.Go(func() {
			for n := 0; ; n++ {
				send(fmt.Sprint("beside ", i, " ", n))
				select {
				case <-time.After(5 * time.Millisecond):
				case <-ended:
					return
				}
			}
		})
	}
	stop := sync.OnceFunc(func() { close(ended); load.Wait() })
	defer stop()

	complete := s.requestBackup()
	began := time.Now()
	<-complete.ended
	whole := time.Since(began)
	if _, err := backup.Read(&complete.got, nil); err != nil || complete.err != nil {
		t.Fatalf("without a kill: %v %v", complete.err, err)
	}
	t.Logf("the first byte comes after %s, the last after %s", complete.took, whole)
	unfinished := filepath.Join(s.server.DataDir, backupTemporary)
	early := 0
	s.repeatKill("a backup", 6, func(round int) (inside bool) {
		b := s.requestBackup()
		if round%2 == 0 { // while it is prepared
			b.waitBegun(unfinished)
			s.pauseUpTo(complete.took / 2)
		} else { // while it is sent
			<-b.first
			s.pauseUpTo(whole - complete.took)
		}
		s.kill()
		<-b.ended
		if _, err := os.Lstat(unfinished); err == nil {
			inside = true
			if b.took == 0 {
				early++
			}
		}
		// A response that is cut after the end of the archive is still a complete backup.
		if _, err := backup.Read(&b.got, nil); err != nil && b.err == nil {
			t.Errorf("the response ended normally, but the backup is incomplete: %v", err)
		}
		s.restart()
		checkAbsent(t, "after a restart", unfinished)
		return inside
	})
	t.Logf("%d kills came while the backup was prepared, before its first byte", early)
	stop()
	for id, body := range bodies {
		if d := s.get("/v1/deliveries/" + id + "?include=payload"); d["body"] != body || d["status"] != "queued" {
			t.Errorf("%s is %v, or has another body than was sent", id, d["status"])
		}
	}
	file := filepath.Join(t.TempDir(), "x.tar")
	admin := operatorOf(t, s.server.URL)
	admin.prints("as of log index", exitOK, "backup", file)
	admin.prints("sound", exitOK, "check", file)
	s.stopAndCheck()
}

// smallBackup returns a server with some data, and a backup of it.
func smallBackup(t *testing.T) (s *serverProcess, file string, whole []byte) {
	t.Helper()
	s = startServer(t, "--dev", "--admin-token", testAdminToken)
	key := s.devKey()
	for range 20 {
		if status, text := s.request("POST", "/v1/send", key, sendBody(cmdtest.RefusingURL(), `"delay_ms":3600000,"body":"`+noise(400<<10)+`"`)); status != http.StatusAccepted {
			t.Fatal(status, text)
		}
	}
	file = filepath.Join(t.TempDir(), "whole.tar")
	operatorOf(t, s.URL).prints("as of log index", exitOK, "backup", file)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return s, file, whole
}

// killEarly kills a process, which must not have ended by itself.
func killEarly(t *testing.T, p *harness.Process) {
	t.Helper()
	p.Kill()
	if status := p.ExitCode(); status != -1 {
		t.Fatalf("%q exited by itself with status %d: %s%s", p.Args(), status, p.Stdout.String(), p.Stderr.String())
	}
}

// After `harepost backup` is killed, the output file is absent, unchanged or a complete backup.
func TestKilledBackupCommandLeavesNoPartialFile(t *testing.T) {
	t.Parallel()
	s, _, whole := smallBackup(t)
	// This server stalls halfway through until the client exits.
	halfway := startReceiver(t, func(w http.ResponseWriter, r *http.Request) {
		w.Write(whole[:len(whole)/2])
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	dir := t.TempDir()
	old := filepath.Join(dir, "old.tar")
	cmdtest.WriteFile(t, old, []byte("the old one"))
	for _, args := range [][]string{{"backup", filepath.Join(dir, "new.tar")}, {"backup", "--force", old}} {
		base := filepath.Base(args[len(args)-1])
		client := startProcess(t, operatorOf(t, halfway.URL()).env, nil, args...)
		until(t, "the client writes", func() (bool, string) {
			for _, name := range glob(t, filepath.Join(dir, "."+base+".*")) {
				if info, err := os.Stat(name); err == nil && info.Size() > int64(len(whole)/4) {
					return true, ""
				}
			}
			return false, client.Stderr.String()
		})
		killEarly(t, client)
	}
	checkAbsent(t, "after the client was killed", filepath.Join(dir, "new.tar"))
	if b, err := os.ReadFile(old); string(b) != "the old one" {
		t.Errorf("the previous backup is now %d bytes, %v", len(b), err)
	}

	random, hits, rounds := randtest.Source(t), 0, randtest.Runs(t, 4)
	began := time.Now()
	admin := operatorOf(t, s.URL)
	admin.prints("as of log index", exitOK, "backup", filepath.Join(dir, "new.tar"))
	took := time.Since(began)
	for i := range rounds {
		file := filepath.Join(dir, fmt.Sprint("random", i))
		client := startProcess(t, admin.env, nil, "backup", file)
		harnesstest.InjectDelay(time.Duration(random.Int64N(int64(took))))
		client.Kill()
		if len(glob(t, filepath.Join(dir, "."+filepath.Base(file)+".*"))) > 0 {
			hits++
		}
		if _, err := os.Stat(file); err == nil {
			admin.prints("sound", exitOK, "check", file)
		}
		// The server notices that the client has gone, and makes the next backup.
		until(t, "the server makes another backup", func() (bool, string) {
			r := runProcess(t, admin.env, "backup", "--force", file)
			return r.Status == exitOK, r.Stderr
		})
		admin.prints("sound", exitOK, "check", file)
	}
	t.Logf("%d of %d random kills came while the client wrote", hits, rounds)
	s.stop()
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// After `harepost restore` is killed, the data directory is absent or complete. Running the command
// again succeeds.
func TestKilledRestoreLeavesNoPartialDirectory(t *testing.T) {
	t.Parallel()
	s, file, whole := smallBackup(t)
	s.stop()
	dir := t.TempDir()
	u := user{t, nil}
	restore := func(data string) {
		t.Helper()
		u.prints("as of log index", exitOK, "restore", file, data)
		u.prints("sound", exitOK, "check", data)
		checkAbsent(t, "after a restore", data+restoringSuffix)
	}

	data := filepath.Join(dir, "halfway")
	reading, writing, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	half := startProcess(t, nil, reading, "restore", "-", data)
	reading.Close()
	// When the write returns, the command has read everything but the pipe's buffer.
	if _, err := writing.Write(whole[:len(whole)/2]); err != nil {
		t.Fatal(err)
	}
	killEarly(t, half)
	writing.Close()
	checkAbsent(t, "after the restore was killed", data)
	if _, err := os.Stat(data + restoringSuffix); err != nil {
		t.Errorf("the kill was meant to leave an unfinished directory: %v", err)
	}
	restore(data)

	random, hits, rounds := randtest.Source(t), 0, randtest.Runs(t, 4)
	began := time.Now()
	restore(filepath.Join(dir, "complete"))
	took := time.Since(began)
	for i := range rounds {
		data := filepath.Join(dir, fmt.Sprint("random", i))
		killed := startProcess(t, nil, nil, "restore", file, data)
		harnesstest.InjectDelay(time.Duration(random.Int64N(int64(took))))
		killed.Kill()
		if _, err := os.Stat(data + restoringSuffix); err == nil {
			hits++
		}
		if _, err := os.Stat(data); err == nil {
			u.prints("sound", exitOK, "check", data)
			continue
		}
		restore(data)
	}
	t.Logf("%d of %d random kills came while the directory was unfinished", hits, rounds)
}
