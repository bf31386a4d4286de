package svixtest

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

var writeFixture = flag.String("write-fixture", "", "write a new fixture to this .tar.gz file; see testdata/README.md")

// A fixture describes a stored data directory.
type fixture struct {
	Written time.Time
	Samples []*svixuser.Sample
}

func TestStoredApplicationsOpen(t *testing.T) {
	t.Parallel()
	if *writeFixture != "" {
		createFixture(t, *writeFixture)
	}
	archives, err := filepath.Glob("testdata/*.tar.gz")
	must.NoError(t, err)
	must.Equal(t, "a fixture exists", len(archives) > 0, true)
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			dir := cmdtest.Extract(t, archive)
			var f fixture
			text, err := os.ReadFile(filepath.Join(dir, "expected.json"))
			must.NoError(t, err)
			must.NoError(t, json.Unmarshal(text, &f))
			s := newServer(t, svixuser.SampleRetries, "--encryption-key-file", filepath.Join(dir, "keys"))
			s.dir = filepath.Join(dir, "data")
			run(t, &offline.CheckCmd{Path: s.dir})
			s.advance(time.Until(f.Written)) // nothing has expired at that time
			s.start()
			for _, sample := range f.Samples {
				// Release 0.2.0 did not count the message whose retry is planned.
				sample.Responses["/app/"+sample.UID+"/endpoint/failing/stats"]["sending"] = 1.0
				sample.Check(t, s.address)
			}
			s.restart()
			s.resume(f.Samples...)
		})
	}
}

// createFixture stores a plain and an encrypted sample in the state, and a third only in the log.
func createFixture(t *testing.T, archive string) {
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys")
	must.NoError(t, os.WriteFile(keys, []byte("k1:"+svixuser.RandomBase64(32)+"\n"), 0o600))
	s := newServer(t, svixuser.SampleRetries)
	s.dir = filepath.Join(dir, "data")
	s.start()
	org := svixuser.DefaultOrg(t, s.address)
	samples := []*svixuser.Sample{svixuser.WriteSample(org, "plain")}
	for _, uid := range []string{"encrypted", "logged"} {
		s.restart("--encryption-key-file", keys)
		samples = append(samples, svixuser.WriteSample(org, uid))
	}
	// The server is idle and still runs, so the archive has the files that a kill would leave.
	text, err := json.Marshal(fixture{time.Now(), samples})
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(dir, "expected.json"), text, 0o600))
	must.NoError(t, exec.Command("tar", "--sparse", "-czf", archive, "-C", dir, "data", "keys", "expected.json").Run())
}

// run runs a command in this process. It must succeed.
func run(t *testing.T, command interface{ Run(*terminal.Shell) error }) {
	t.Helper()
	var out harness.Output
	if err := command.Run(&terminal.Shell{Ctx: t.Context(), Out: &out, Err: &out}); err != nil {
		t.Fatalf("%T: %v\n%s", command, err, out.String())
	}
}

// resume checks the samples on a server, and then lets their planned retries succeed.
func (s *testServer) resume(samples ...*svixuser.Sample) {
	s.t.Helper()
	var waits []func()
	for _, sample := range samples {
		sample.Check(s.t, s.address)
		waits = append(waits, sample.Redirect(s.api(sample.Token)))
	}
	s.advance(3 * time.Hour)
	for _, wait := range waits {
		wait()
	}
	s.api("").Settle()
}

func TestEncryptedBackupRestoresApplicationsAndHistory(t *testing.T) {
	t.Parallel()
	key, backup := svixuser.EncryptionFlag(t), filepath.Join(t.TempDir(), "backup.tar")
	s := newServer(t, key, svixuser.SampleRetries, "--drain-timeout=1s") // an attempt hangs when it stops
	s.start()
	org := svixuser.DefaultOrg(t, s.address)
	stored := svixuser.WriteSample(org, "stored")
	s.restart()
	recent, confidential := svixuser.WriteSample(org, "recent"), svixuser.StoreConfidential(org)

	// The backup finds this message delivered to one endpoint and in flight to the other.
	app, _, slow := svixuser.Subscribe(org, svixuser.Hang, 200)
	fast := svixuser.NewReceiver(t, 200)
	app.NewEndpoint(fast.URL)
	msg := app.Send("a")
	msg.AwaitAttempts(1)
	slow.Await(1)
	cmdtest.WriteFile(t, backup, []byte(org.Admin().Read("/v1/backup").Body))
	late := org.NewApp()
	s.stop()

	restored := newServer(t, key, svixuser.SampleRetries)
	run(t, &offline.CheckCmd{Path: backup})
	run(t, &offline.RestoreCmd{File: backup, Dir: restored.dir})
	run(t, &offline.CheckCmd{Path: restored.dir})
	for what, value := range confidential {
		must.Equal(t, "the "+what+" is readable in the backup", svixuser.OnDisk(t, backup, value), false)
	}
	restored.start()
	restored.resume(stored, recent)
	late.Via(restored.address).Get("").NotFound()
	fast.Got(msg)
	slow.Got(msg, msg)
	must.Equal(t, "body", slow.Await(2).Body, svixuser.Payload)
}
