package e2e

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/test/cmdtest"
)

// damageDeliveries damages a state file with rows of deliveries, and returns its name.
func damageDeliveries(t *testing.T, dataDir string) string {
	t.Helper()
	db, err := pebble.Open(filepath.Join(dataDir, stateDir), &pebble.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	levels, err := db.SSTables(pebble.WithKeyRangeFilter([]byte("d"), []byte("e")))
	db.Close()
	for _, level := range levels {
		if len(level) > 0 {
			name := level[0].BackingSSTNum.String() + ".sst"
			flipByte(t, filepath.Join(dataDir, stateDir, name), 8)
			return name
		}
	}
	t.Fatalf("no state file has deliveries: %v", err)
	return ""
}

// serveDamagedState starts a server whose only delivery is in a damaged file.
func serveDamagedState(t *testing.T) (s *serverProcess, file string) {
	t.Helper()
	s = startServer(t, "--dev", "--admin-token", testAdminToken)
	s.at(s.devKey()).queue(t, cmdtest.RefusingURL(), `"delay_ms":3600000`)
	s.stop()
	file = damageDeliveries(t, s.DataDir)
	s.start()
	return s, file
}

func TestServerWithDamagedStateFileKeepsServing(t *testing.T) {
	t.Parallel()
	s, file := serveDamagedState(t)
	u := newUser(t, s.URL, s.devKey())
	u.prints(file+"|harepost check", exitTemporary, "deliveries", "list", "--all")
	u.run(exitOK, "send", "--wait", startReceiver(t, nil).URL())
	if _, text := s.request(http.MethodGet, "/metrics", testAdminToken, ""); !strings.Contains(text, "\nharepost_state_damaged_files 1\n") {
		t.Errorf("the metrics do not count the file:\n%s", text)
	}
	s.stop()
	if r := u.prints(file+"|harepost restore", exitFailed, "check", s.DataDir); strings.Contains(r.Stdout, "salvage") {
		t.Errorf("salvage cannot help, but is advised:\n%s", r.Stdout)
	}
	parent := t.TempDir()
	u.prints(file+"|harepost restore", exitFailed, "salvage", s.DataDir, filepath.Join(parent, "new"))
	if left, _ := os.ReadDir(parent); len(left) > 0 {
		t.Errorf("a failed salvage left %v", left)
	}
}

func TestCheckFindsDamagedStateFileInBackup(t *testing.T) {
	t.Parallel()
	s, file := serveDamagedState(t)
	admin, archive := operatorOf(t, s.URL), filepath.Join(t.TempDir(), "backup.tar")
	admin.run(exitOK, "backup", archive)
	admin.prints("damaged|"+file, exitFailed, "check", archive)
	admin.prints(file, exitFailed, "restore", archive, filepath.Join(t.TempDir(), "new"))
}

// expectUnchanged returns a function that fails the test if a data directory has changed.
func expectUnchanged(t *testing.T, dir string) func() {
	log, state := contentsOf(t, filepath.Join(dir, walDir)), contentsOf(t, filepath.Join(dir, stateDir))
	return func() {
		t.Helper()
		if !maps.EqualFunc(log, contentsOf(t, filepath.Join(dir, walDir)), bytes.Equal) ||
			!maps.EqualFunc(state, contentsOf(t, filepath.Join(dir, stateDir)), bytes.Equal) {
			t.Errorf("%s was changed", dir)
		}
	}
}

func TestCheckCountsDeliveriesThatAreOnlyInTheLog(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--admin-token", testAdminToken)
	release := make(chan struct{})
	defer close(release)
	hanging := startReceiver(t, func(http.ResponseWriter, *http.Request) { <-release })
	for range 7 {
		s.send(s.devKey(), hanging.URL())
	}
	s.Kill()
	const want = "sound|1 account, 7 attempts queued"
	unchanged := expectUnchanged(t, s.DataDir)
	user{t, nil}.prints(want, exitOK, "check", s.DataDir)
	unchanged()

	s.start()
	admin, archive, restored := operatorOf(t, s.URL), filepath.Join(t.TempDir(), "backup.tar"), t.TempDir()
	admin.run(exitOK, "backup", archive)
	admin.prints(want, exitOK, "check", archive)
	admin.run(exitOK, "restore", archive, restored)
	admin.prints(want, exitOK, "check", restored)

	if runtime.GOOS != "windows" {
		piped := bytes.NewReader(contentsOf(t, filepath.Dir(archive))["backup.tar"])
		p := startProcess(t, nil, piped, "check", "/dev/stdin")
		if err := p.Wait(cmdtest.Context(t)); err != nil || !strings.Contains(p.Stdout.String(), "7 attempts queued") {
			t.Errorf("through a pipe: %v\n%s%s", err, p.Stdout.String(), p.Stderr.String())
		}
	}
}

func TestSalvageSavesAllButTheDamagedEntry(t *testing.T) {
	t.Parallel()
	d, u := newKilledDirectory(t), user{t, nil}
	segment := segmentsOf(t, d.dir)[0]
	var frames []frameOnDisk
	for _, f := range framesOf(t, segment) {
		if f.kind == frameOfEntries {
			frames = append(frames, f)
		}
	}
	flipByte(t, segment, frames[len(frames)-3].end-1) // each send has a frame of its own
	advice := "harepost salvage " + d.dir + "|harepost restore|since the backup are lost"
	u.prints(advice, exitFailed, "serve", "--data-dir", d.dir, "--listen", "127.0.0.1:0")
	u.prints(advice, exitFailed, "check", d.dir)

	unchanged := expectUnchanged(t, d.dir)
	u.prints("is not empty", exitUsage, "salvage", d.dir, d.dir)
	spaced := filepath.Join(t.TempDir(), "new data")
	u.prints("9 queued|lost: entries|after the send of|before the send of|--data-dir '"+spaced+"'", exitOK, "salvage", d.dir, spaced)
	saved := filepath.Join(t.TempDir(), "new")
	var report struct {
		Lost []struct{ After, Before time.Time }
	}
	out := u.run(exitOK, "salvage", "--json", d.dir, saved).Stdout
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Lost) != 1 || report.Lost[0].After.IsZero() || report.Lost[0].Before.IsZero() {
		t.Fatalf("want one gap with its times: %v\n%s", err, out)
	}
	unchanged()

	d.dir, d.ids = saved, append(d.ids[:2], d.ids[3:]...)
	d.checkComplete(t)
	u.prints("sound|10 attempts queued", exitOK, "check", saved) // with the send of checkComplete
}

func TestLeaderWithDamagedStateFileTransfersLeadership(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	defer c.logsOnFailure()
	c.start()
	c.createAccount()
	id := c.leader().at(c.key).queue(t, cmdtest.RefusingURL(), `"delay_ms":3600000`)
	c.catchUp()
	damaged := c.follower()
	damaged.stop()
	file := damageDeliveries(t, damaged.DataDir)
	damaged.start()
	c.catchUp()
	c.transfer(damaged)
	if _, text := damaged.request(http.MethodGet, "/v1/deliveries/"+id+"?consistency=stale", c.key, ""); !strings.Contains(text, file) {
		t.Fatalf("the response does not name %s: %s", file, text)
	}
	until(t, "another leader serves the delivery", func() (bool, string) {
		status, text := damaged.request(http.MethodGet, "/v1/deliveries/"+id, c.key, "")
		return status == http.StatusOK, text
	})
}
