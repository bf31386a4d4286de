package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

// A frameOnDisk is a frame in a segment of the log; see the log's FORMAT.md.
type frameOnDisk struct {
	at, end int64 // with its header, without padding
	kind    byte
}

const (
	frameOfEntries = 1
	frameOfMark    = 4
	firstFrameAt   = 4096
	frameHeadBytes = 40
)

// framesOf returns the frames of a segment.
func framesOf(t testing.TB, file string) (frames []frameOnDisk) {
	t.Helper()
	all, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for at := int64(firstFrameAt); at+frameHeadBytes <= int64(len(all)); {
		head := all[at:]
		kind, end := head[32], at+frameHeadBytes+int64(binary.LittleEndian.Uint32(head[4:]))
		if kind < frameOfEntries || kind > frameOfMark || end > int64(len(all)) || binary.LittleEndian.Uint32(head) == 0 {
			break
		}
		frames = append(frames, frameOnDisk{at, end, kind})
		at = (end + 7) &^ 7
	}
	return frames
}

// segmentsOf returns the files of the log, oldest first.
func segmentsOf(t testing.TB, dataDir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dataDir, walDir, "*.wal"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no segments in %s: %v", dataDir, err)
	}
	slices.Sort(files)
	return files
}

// A killedDirectory is the data directory of a server that was killed twice, with the acknowledged
// delivery ids.
type killedDirectory struct {
	dir string
	key string
	ids []string
}

// newKilledDirectory returns a directory with two segments. The last ends with a mark, as the
// log of an idle server does.
func newKilledDirectory(t *testing.T) killedDirectory {
	t.Helper()
	s := newServer(t, "--dev")
	d := killedDirectory{dir: s.DataDir}
	for range 2 {
		s.start()
		d.key = s.devKey()
		for range 5 {
			// The sends are due in an hour, so the log contains no attempts.
			_, text := s.request(http.MethodPost, "/v1/send", d.key, sendBody(cmdtest.RefusingURL(), `"delay_ms":3600000,"body":"a payload"`))
			d.ids = append(d.ids, idOf(t, text))
		}
		segments := segmentsOf(t, d.dir)
		until(t, "the log ends with a mark", func() (bool, string) {
			frames := framesOf(t, segments[len(segments)-1])
			return len(frames) > 0 && frames[len(frames)-1].kind == frameOfMark, fmt.Sprint(frames)
		})
		s.Kill()
	}
	if segments := segmentsOf(t, d.dir); len(segments) != 2 {
		t.Fatalf("two runs left the segments %q", segments)
	}
	return d
}

// checkRefused checks that serve and check both refuse the directory, report the position of the
// damage, and change nothing.
func (d killedDirectory) checkRefused(t *testing.T, file string, offset int64) {
	t.Helper()
	before := contentsOf(t, filepath.Join(d.dir, walDir))
	place := fmt.Sprintf("%s at offset %d: ", filepath.Base(file), offset)
	r := runProcess(t, nil, "serve", "--data-dir", d.dir, "--listen", "127.0.0.1:0")
	if r.Status != exitFailed || !strings.Contains(r.Stderr, place) || !strings.Contains(r.Stderr, "harepost check") {
		t.Errorf("serve: exit status %d, want 1 and %q:\n%s", r.Status, place, r.Stderr)
	}
	r = runProcess(t, nil, "check", "--data-dir", d.dir)
	if r.Status != exitFailed || !strings.Contains(r.Stdout, place) {
		t.Errorf("check: exit status %d, want 1 and %q:\n%s%s", r.Status, place, r.Stdout, r.Stderr)
	}
	after := contentsOf(t, filepath.Join(d.dir, walDir))
	for name, text := range before {
		if !bytes.Equal(after[name], text) {
			t.Errorf("%s was changed", name)
		}
	}
}

// checkComplete checks that a server starts on the directory and has everything that was
// acknowledged.
func (d killedDirectory) checkComplete(t *testing.T) {
	t.Helper()
	s := startServer(t, "--dev", "--data-dir", d.dir)
	for _, id := range d.ids {
		if status, text := s.request(http.MethodGet, "/v1/deliveries/"+id, d.key, ""); status != http.StatusOK || !strings.Contains(text, `"status":"queued"`) {
			t.Errorf("an acknowledged delivery returns %d %s", status, text)
		}
	}
	if t.Failed() {
		t.Logf("the server logged:\n%s", s.logs())
	}
	s.send(d.key, cmdtest.RefusingURL())
	s.Kill()
}

func contentsOf(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]byte{}
	for _, e := range entries {
		if all[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Damage to acknowledged data is detected and reported without changing the directory. Once the
// bytes are restored, all data is readable.
func TestCrashedLogsWithDamageAreRefused(t *testing.T) {
	t.Parallel()
	d := newKilledDirectory(t)
	segments := segmentsOf(t, d.dir)
	sealed, last := framesOf(t, segments[0]), framesOf(t, segments[1])
	middle := sealed[len(sealed)/2]
	entries := sealed[len(sealed)-2] // only a mark follows, which is not needed any more
	for _, c := range []struct {
		name     string
		file     string
		at, want int64 // offset of the damaged byte, and the offset to be reported
	}{
		{"payload in a sealed segment", segments[0], middle.end - 1, middle.at},
		{"checksum in a sealed segment", segments[0], middle.at, middle.at},
		{"last entries of a sealed segment", segments[0], entries.end - 1, entries.at},
		{"payload in the last segment, before the synced position", segments[1], last[0].end - 1, last[0].at},
		{"length in the last segment", segments[1], last[0].at + 6, last[0].at},
		{"header of the last segment", segments[1], 20, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			restore := flipByte(t, c.file, c.at)
			d.checkRefused(t, c.file, c.want)
			restore()
		})
	}
	t.Run("garbage over frames of the last segment", func(t *testing.T) {
		restore := overwriteBytes(t, segments[1], last[1].at, bytes.Repeat([]byte("garbage "), 20))
		d.checkRefused(t, segments[1], last[1].at)
		restore()
	})
	t.Run("missing segment", func(t *testing.T) {
		aside := filepath.Join(t.TempDir(), "aside")
		if err := os.Rename(segments[0], aside); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"serve", "--listen", "127.0.0.1:0"}, {"check"}} {
			r := runProcess(t, nil, append(args, "--data-dir", d.dir)...)
			if r.Status != exitFailed || !strings.Contains(r.Stdout+r.Stderr, "-00000001.wal: segment is missing") {
				t.Errorf("%s: exit status %d:\n%s%s", args, r.Status, r.Stdout, r.Stderr)
			}
		}
		if err := os.Rename(aside, segments[0]); err != nil {
			t.Fatal(err)
		}
	})
	d.checkComplete(t)
}

// A torn last write was never acknowledged. The server drops it at startup and keeps the rest.
func TestCrashedLogsWithATornTailStart(t *testing.T) {
	t.Parallel()
	f := func(name string, tear func(t *testing.T, file string, frames []frameOnDisk)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newKilledDirectory(t)
			segments := segmentsOf(t, d.dir)
			tear(t, segments[1], framesOf(t, segments[1]))
			r := runProcess(t, nil, "check", "--data-dir", d.dir)
			if r.Status != exitOK {
				t.Errorf("check: exit status %d:\n%s%s", r.Status, r.Stdout, r.Stderr)
			}
			d.checkComplete(t)
		})
	}
	f("a part of the mark is zero", func(t *testing.T, file string, frames []frameOnDisk) {
		mark := frames[len(frames)-1]
		overwriteBytes(t, file, mark.end-20, make([]byte, 20))
	})
	f("half a frame after the mark", func(t *testing.T, file string, frames []frameOnDisk) {
		all, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		half := all[frames[0].at : (frames[0].at+frames[0].end)/2]
		overwriteBytes(t, file, frames[len(frames)-1].end, half)
	})
	f("garbage after the mark", func(t *testing.T, file string, frames []frameOnDisk) {
		garbage := make([]byte, 8192)
		rand.NewChaCha8([32]byte{2}).Read(garbage)
		overwriteBytes(t, file, frames[len(frames)-1].end, garbage)
	})
}

// overwriteBytes writes text into a file and returns a function that restores the file.
func overwriteBytes(t testing.TB, file string, at int64, text []byte) (restore func()) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	before := make([]byte, len(text))
	if _, err := f.ReadAt(before, at); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(text, at); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		overwriteBytes(t, file, at, before)
	}
}

func flipByte(t testing.TB, file string, at int64) (restore func()) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	return overwriteBytes(t, file, at, []byte{^b[0]})
}
