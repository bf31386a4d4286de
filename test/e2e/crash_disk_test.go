package e2e

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A smallDisk is a tmpfs in its own mount namespace. It exists until the holder process exits.
type smallDisk struct {
	t      *testing.T
	dir    string
	holder string // process id
	enter  string // nsenter(1)
}

func newSmallDisk(t *testing.T, mebibytes int) *smallDisk {
	t.Helper()
	harnesstest.Need(t, "nsenter")
	harnesstest.NeedMounts(t)
	d := &smallDisk{t: t, dir: t.TempDir(), enter: "nsenter"}
	script := fmt.Sprintf(`mount -t tmpfs -o size=%dm none "$0" && echo mounted && exec cat`, mebibytes)
	holder := exec.Command("unshare", "-m", "sh", "-c", script, d.dir)
	holder.SysProcAttr = harness.ProcessAttributes(false)
	stdin, err1 := holder.StdinPipe()
	stdout, err2 := holder.StdoutPipe()
	if err := errors.Join(err1, err2, holder.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stdin.Close(); holder.Wait() })
	if line, _ := bufio.NewReader(stdout).ReadString('\n'); line != "mounted\n" {
		t.Fatal("the small disk was not mounted")
	}
	d.holder = fmt.Sprint(holder.Process.Pid)
	return d
}

// command returns a command line whose process sees the disk.
func (d *smallDisk) command(program string) []string {
	return []string{d.enter, "-t", d.holder, "-m", "--", program}
}

// grow changes the disk's size.
func (d *smallDisk) grow(mebibytes int) {
	d.t.Helper()
	mount := append(d.command("mount"), "-o", fmt.Sprintf("remount,size=%dm", mebibytes), d.dir)
	if text, err := exec.Command(mount[0], mount[1:]...).CombinedOutput(); err != nil {
		d.t.Fatalf("grow the disk: %v: %s", err, text)
	}
}

// newServer returns a server with its data on the disk. It has not been started.
func (d *smallDisk) newServer(flags ...string) *serverProcess {
	d.t.Helper()
	s := newServer(d.t, append(flags, "--dev", "--data-dir", filepath.Join(d.dir, "data"))...)
	s.Program = d.command(harnesstest.Program(d.t))
	return s
}

// When the disk has no space for the next log segment, sends are refused before they are written,
// and accepted sends are still delivered. Sends are accepted again once there is space. A kill
// loses no acknowledged send.
func TestCrashOnAFullDiskLosesNothing(t *testing.T) {
	t.Parallel()
	disk := newSmallDisk(t, 96)
	target := startSlowTarget(t)
	s := disk.newServer()
	s.start()
	key := s.devKey()
	_, receipt := s.request(http.MethodPost, "/v1/send", key, sendBody(target.URL(), `"delivery":{"timeout_ms":30000}`))
	inFlight := idOf(t, receipt)
	target.wait(t)

	acknowledged, refusal := fillDisk(t, s, key)
	t.Logf("%d sends of 400 KiB were accepted, then: %s", len(acknowledged), refusal)
	if len(acknowledged) == 0 {
		t.Fatal("nothing was accepted")
	}
	close(target.respond)
	until(t, "the attempt in flight is recorded on a full disk", func() (bool, string) {
		_, text := s.request(http.MethodGet, "/v1/deliveries/"+inFlight, key, "")
		return strings.Contains(text, `"status":"delivered"`), text + s.logs()
	})
	disk.grow(512)
	acknowledged[s.waitAccepts(key)] = ""
	s.Kill()

	s.start()
	for id, body := range acknowledged {
		status, text := s.request(http.MethodGet, "/v1/deliveries/"+id+"?include=payload", key, "")
		var kept struct{ Body, Status string }
		if err := json.Unmarshal([]byte(text), &kept); err != nil || status != http.StatusOK || kept.Body != body {
			t.Errorf("after the restart an acknowledged delivery returns %d %.200s", status, text)
		}
	}
}

// waitAccepts waits until the server accepts a send, which is due in an hour, and returns its
// id.
func (s *serverProcess) waitAccepts(key string) (id string) {
	s.t.Helper()
	until(s.t, "sends are accepted", func() (bool, string) {
		status, text := s.request(http.MethodPost, "/v1/send", key, sendBody(cmdtest.RefusingURL(), `"delay_ms":3600000`))
		if status != http.StatusAccepted {
			return false, text + s.logs()
		}
		id = idOf(s.t, text)
		return true, ""
	})
	return id
}

// A purge of dead letters frees a full disk, and the server accepts sends again by itself.
func TestPurgeFreesFullDisk(t *testing.T) {
	t.Parallel()
	s := newSmallDisk(t, 48).newServer()
	s.start()
	key := s.devKey()
	accepted, lastAccepted := 0, time.Now()
	// A refusal may be temporary: the server checks the disk once a second.
	until(t, "sends have been refused for 2 s", func() (bool, string) {
		body := sendBody(cmdtest.RefusingURL(), `"delivery":{"max_attempts":1},"body":"`+noise(400<<10)+`"`)
		status, text := s.request(http.MethodPost, "/v1/send", key, body)
		if status == http.StatusAccepted {
			accepted, lastAccepted = accepted+1, time.Now()
		} else if status != http.StatusServiceUnavailable {
			t.Fatalf("%d %s\n%s", status, text, s.logs())
		}
		if accepted > 400 {
			t.Fatal("a disk of 48 MiB accepted 400 sends of 400 KiB")
		}
		return time.Since(lastAccepted) > 2*time.Second, text
	})
	t.Logf("%d sends of 400 KiB were accepted", accepted)
	until(t, "all deliveries are dead letters", func() (bool, string) {
		_, text := s.request(http.MethodGet, "/v1/deliveries?status=queued&limit=1", key, "")
		return strings.Contains(text, `"data":[]`), text
	})
	if status, text := s.request(http.MethodDelete, "/v1/dead-letters?all=true", key, ""); status != http.StatusAccepted {
		t.Fatalf("purge: %d %s", status, text)
	}
	s.waitAccepts(key)
	s.stop()
}

// fillDisk sends at most 20 MiB a second until the server logs that the disk is full. It returns
// the bodies of the accepted sends by id. The server checks free space once a second.
func fillDisk(t *testing.T, s *serverProcess, key string) (bodies map[string]string, refusal string) {
	t.Helper()
	random := rand.NewChaCha8([32]byte{1}) // compression frees no space
	raw := make([]byte, 300<<10)
	bodies = map[string]string{}
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for len(bodies) < 400 {
		<-pace.C
		random.Read(raw)
		body := base64.StdEncoding.EncodeToString(raw)
		status, text := s.request(http.MethodPost, "/v1/send", key, sendBody(cmdtest.RefusingURL(), `"delay_ms":3600000,"body":"`+body+`"`))
		if status == http.StatusAccepted {
			bodies[idOf(t, text)] = body
			continue
		}
		var object struct{ Error string }
		if err := strictJSON([]byte(text), &object); err != nil || object.Error == "" || status != http.StatusServiceUnavailable && status != http.StatusInsufficientStorage {
			t.Fatalf("the refusal is %d %s: %v\n%s", status, text, err, s.logs())
		}
		if strings.Contains(s.logs(), "the disk is full") { // otherwise the refusal may be due to overload
			return bodies, fmt.Sprint(status, " ", text)
		}
	}
	t.Fatal("160 MiB were accepted on a disk of 96 MiB")
	return nil, ""
}

// idOf returns the delivery's id in the response to a send.
func idOf(t testing.TB, receipt string) string {
	t.Helper()
	var r struct {
		QueueID string `json:"queue_id"`
	}
	if err := json.Unmarshal([]byte(receipt), &r); err != nil || r.QueueID == "" {
		t.Fatalf("%v in %s", err, receipt)
	}
	return r.QueueID
}
