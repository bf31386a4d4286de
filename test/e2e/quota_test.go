package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A server with --max-data-bytes deletes finished deliveries to stay within the limit. Pending
// ones are kept, and sends are refused until they are delivered.
func TestMaxDataBytesLimitsDirectory(t *testing.T) {
	t.Parallel()
	const limit = minDataBytes
	up := startListen(t)
	s := startServer(t, "--dev", "--max-data-bytes", fmt.Sprint(limit))
	key := s.devKey()
	api := newAPIClient(t)
	// A hundred sends of 60 KB that do not compress, in one request.
	batch := func(target string) (accepted int, refusal string) {
		t.Helper()
		noise := make([]byte, 45<<10)
		rand.Read(noise)
		body := base64.StdEncoding.EncodeToString(noise)
		var lines strings.Builder
		for i := range 100 {
			fmt.Fprintf(&lines, `{"target":%q,"body":"%d %s","delivery":{"max_attempts":25,"base_delay_ms":1000,"max_delay_ms":1000}}`+"\n", target, i, body[i:])
		}
		resp, answer, err := exchange(t.Context(), api, "POST", s.URL+"/v1/send/batch", key, lines.String(), linesContent)
		must.NoError(t, err)
		if resp.StatusCode != http.StatusAccepted && resp.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("%s %s", resp.Status, answer)
		}
		checkDocumented(t, http.MethodPost, "/v1/send/batch", resp, answer)
		if i := strings.Index(string(answer), `"storage limit reached"`); i >= 0 {
			refusal = string(answer[i:min(i+200, len(answer))])
		}
		return strings.Count(string(answer), `"queue_id"`), refusal
	}
	deadline := time.After(6 * cmdtest.Timeout) // for all waits together
	wait := func(what string) {
		select {
		case <-time.After(200 * time.Millisecond): // the data limit is checked once a second, in another process
		case <-deadline:
			t.Fatalf("%s: timed out\n%s", what, s.logs())
		}
	}
	u := newUser(t, s.URL, key)
	sent := 0
	// Nothing is delivered while the destination is paused, so that the directory fills up.
	u.run(exitOK, "destinations", "pause", up.url)
	refusal := ""
	// A single refusal may be temporary, until the log is truncated.
	for inARow := 0; inARow < 15; {
		var n int
		if n, refusal = batch(up.url); n > 0 || refusal == "" {
			sent, inARow = sent+n*60<<10, 0
			continue
		}
		inARow++
		wait("lasting refusals while nothing is finished")
	}
	if !strings.Contains(refusal, "this send was not accepted") || !strings.Contains(refusal, "507") {
		t.Errorf("unexpected refusal: %s", refusal)
	}
	u.prints("507|storage limit reached", exitTemporary, "send", up.url, "-d", "x")
	u.run(exitOK, "destinations", "resume", up.url)
	for sent < limit*3/2 {
		n, _ := batch(up.url)
		if sent += n * 60 << 10; n == 0 {
			wait("space after finished deliveries")
		}
	}
	for !strings.Contains(s.logs(), "to stay within the data limit") {
		wait("the drop is logged")
	}
	// The directory may exceed the limit briefly, until the files of dropped deliveries are
	// deleted.
	for directoryBytes(t, s.DataDir) > limit*5/4 {
		wait("the directory is near its limit")
	}
	// Finished deliveries are also dropped to make space for pending ones.
	u.run(exitOK, "destinations", "pause", up.url)
	for taken := 0; taken < 2; {
		n, _ := batch(up.url)
		if taken += n / 100; n == 0 {
			wait("space for pending deliveries")
		}
	}
}

// directoryBytes counts a table once, also if a backup has a link to it.
func directoryBytes(t *testing.T, dir string) (n int64) {
	t.Helper()
	tables := map[string]bool{}
	err := filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // the server may delete files during the walk
		}
		if info, err := d.Info(); err == nil && !tables[d.Name()] {
			n += info.Size()
			tables[d.Name()] = filepath.Ext(d.Name()) == ".sst"
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
