package svixtest

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/harness/cmdtest"
	"github.com/harepost/harepost/internal/harness/harnesstest"
)

func TestDataOfFirstReleaseAcceptsApplications(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	const format1 = "../../../../test/e2e/testdata/format-1/"
	var expected map[string]json.RawMessage
	readJSON(t, format1+"expected.json", &expected)
	for _, name := range []string{"clean", "killed", "encrypted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := response{t: t}
			must(t, json.Unmarshal(expected[name], &old.object))
			account, dir := old.objects("accounts")[0], cmdtest.Extract(t, format1+name+".tar.gz")
			s := newServer(t, sampleRetries, "--max-data-bytes=0", "--retention-finished=876000h", "--retention-dead=876000h")
			s.dir = filepath.Join(dir, name)
			if name == "encrypted" {
				s.flags = append(s.flags, "--encryption-key-file", filepath.Join(dir, "encryption-keys"))
			}
			s.start()
			org := s.api(account.text("api_key"))
			org.read("/app").lists()
			ep := org.newApp().newEndpoint("https://hooks.shop.example.test/") // a domain that the account has verified
			secret, data := ep.secret(), writeSample(defaultOrg(t, s.address), "shop")
			s.stop()
			run(t, "check", s.dir)
			s.start()
			data.check(t, s.address)
			equal(t, "secret", ep.secret(), secret)
			for _, d := range account.objects("deliveries") {
				org.root().read("/v1/deliveries/" + d.text("id"))
			}
		})
	}
}

var writeFixture = flag.String("write-fixture", "", "write a new fixture to this .tar.gz file; see testdata/README.md")

// A fixture describes a stored data directory.
type fixture struct {
	Written time.Time
	Samples []*sample
}

func TestStoredApplicationsOpen(t *testing.T) {
	t.Parallel()
	if *writeFixture != "" {
		createFixture(t, *writeFixture)
	}
	archives, err := filepath.Glob("testdata/*.tar.gz")
	must(t, err)
	equal(t, "a fixture exists", len(archives) > 0, true)
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			dir := cmdtest.Extract(t, archive)
			var f fixture
			readJSON(t, filepath.Join(dir, "expected.json"), &f)
			s := newServer(t, sampleRetries, "--encryption-key-file", filepath.Join(dir, "keys"))
			s.dir = filepath.Join(dir, "data")
			run(t, "check", s.dir)
			s.advance(time.Until(f.Written)) // nothing has expired at that time
			s.start()
			for _, sample := range f.Samples {
				sample.check(t, s.address)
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
	must(t, os.WriteFile(keys, []byte("k1:"+randomBase64(32)+"\n"), 0o600))
	s := startProcess(t, filepath.Join(dir, "data"), sampleRetries)
	org := defaultOrg(t, s.Address)
	samples := []*sample{writeSample(org, "plain")}
	for _, uid := range []string{"encrypted", "logged"} {
		must(t, s.Stop(bounded(t)))
		must(t, s.Start(bounded(t), "--encryption-key-file", keys))
		samples = append(samples, writeSample(org, uid))
	}
	s.Kill()
	text, err := json.Marshal(fixture{time.Now(), samples})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "expected.json"), text, 0o600))
	must(t, exec.Command("tar", "--sparse", "-czf", archive, "-C", dir, "data", "keys", "expected.json").Run())
}

func readJSON(t *testing.T, file string, into any) {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(text, into))
}
