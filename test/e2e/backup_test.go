package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

const testAdminToken = "a-long-and-secret-token"

func operatorOf(t *testing.T, url string) user {
	return user{t, []string{"HAREPOST_URL=" + url, "HAREPOST_ADMIN_TOKEN=" + testAdminToken}}
}

// Each backup taken under load is valid and contains every delivery acknowledged before it began.
func TestBackupsUnderLoadHoldEverything(t *testing.T) {
	t.Parallel()
	s := startLoadedServer(t, "--admin-token", testAdminToken)
	s.start(8, 10*time.Millisecond)
	admin := operatorOf(t, s.server.URL)
	dir := t.TempDir()
	var before [][]uint64 // acknowledged ids, by harness.HashID
	for i := range 3 {
		for range 20 {
			s.waitAcknowledged(s.server.logs)
		}
		before = append(before, acknowledgedIDs(s.ledger))
		admin.prints("as of log index", exitOK, "backup", filepath.Join(dir, fmt.Sprint(i, ".tar")))
	}
	s.finishAndCheck() // the backups have caused no loss and no repeated attempt

	for i, hashes := range before {
		file, data := filepath.Join(dir, fmt.Sprint(i, ".tar")), filepath.Join(dir, fmt.Sprint("data", i))
		admin.prints("sound", exitOK, "check", file)
		admin.prints("as of log index", exitOK, "restore", file, data)
		admin.prints("sound", exitOK, "check", data)
		restored := startServer(t, "--dev", "--data-dir", data)
		reader := restored.at(s.key)
		ids := map[uint64]string{}
		for _, id := range reader.list(t, url.Values{"limit": {"100"}}, nothingBetween) {
			ids[harness.HashID(id)] = id
		}
		for _, hash := range hashes {
			if ids[hash] == "" {
				t.Fatalf("backup %d: a delivery is missing that was acknowledged before the backup began", i)
			}
			reader.lookup(t, ids[hash])
		}
		t.Logf("backup %d has all of %d deliveries", i, len(hashes))
		restored.stop()
	}
}

func TestBackupNowWritesIntoTheTargetOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	target := filepath.Join(t.TempDir(), "backups")
	without := operatorOf(t, startServer(t, "--dev", "--admin-token", testAdminToken).URL)
	without.prints("start it with --backup-to", exitConflict, "backup", "--now")
	without.prints("takes no FILE", exitUsage, "backup", "--now", "a.tar")
	without.prints("name the FILE", exitUsage, "backup")

	s := startServer(t, "--dev", "--admin-token", testAdminToken, "--backup-to", target, "--backup-schedule", "0 0 29 2 *")
	until(t, "the first backup has ended", func() (bool, string) {
		_, status := s.request("GET", "/v1/backups", testAdminToken, "")
		return strings.Contains(status, `"location"`) && strings.Contains(status, `"running":false`), status
	})
	admin := operatorOf(t, s.URL)
	file := strings.Fields(admin.prints(target, exitOK, "backup", "--now").Stdout)[0]
	admin.prints("sound", exitOK, "check", file)
	if all, _ := filepath.Glob(filepath.Join(filepath.Dir(file), "*.tar")); len(all) != 2 || all[1] != file {
		t.Errorf("the target has %v, and the command names %s", all, file)
	}

	admin.prints("so it may still run|--copy", exitOK, "restore", target, filepath.Join(t.TempDir(), "data"))
	admin.prints("name "+file, exitUsage, "restore", file+".checked", filepath.Join(t.TempDir(), "data"))

	must.NoError(t, os.Rename(target, target+"-moved")) // during a deletion, the server would write into it again
	must.NoError(t, os.WriteFile(target, nil, 0o600))
	admin.prints("the backup failed", exitFailed, "backup", "--now")
}

func acknowledgedIDs(l *harness.Ledger) (hashes []uint64) {
	l.Each(func(_ int, s *harness.SentRecord) {
		if s.Outcome == harness.Acknowledged {
			hashes = append(hashes, s.ID)
		}
	})
	return hashes
}

// The server is killed while it sends a backup. The client must not mistake the partial response
// for a backup, and the server deletes its temporary files when it restarts.
func TestKillDuringABackup(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--admin-token", testAdminToken)
	u := newUser(t, s.URL, s.devKey())
	body := noise(800_000) // incompressible, and in total larger than the socket buffers
	file := filepath.Join(t.TempDir(), "body")
	cmdtest.WriteFile(t, file, []byte(body))
	var ids []string
	for i := range 20 {
		ids = append(ids, u.sent(exitOK, fmt.Sprint(cmdtest.RefusingURL(), i), "--delay", "1h", "-d", "@"+file))
	}
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /v1/backup HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", testAdminToken)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatal(resp, err)
	}
	checkDocumented(t, "GET", "/v1/backup", resp, nil)
	first := make([]byte, 1000)
	if _, err := io.ReadFull(resp.Body, first); err != nil {
		t.Fatal(err)
	}
	unfinished := filepath.Join(s.DataDir, backupTemporary)
	if _, err := os.Stat(unfinished); err != nil {
		t.Fatalf("no backup is running: %v", err)
	}
	s.Kill()
	rest, err := io.ReadAll(resp.Body)
	if err == nil {
		t.Error("the response ended as if it were complete")
	}
	if _, err := backup.Read(io.MultiReader(bytes.NewReader(first), bytes.NewReader(rest)), nil); err == nil {
		t.Error("a partial backup was read without an error")
	}

	s.start()
	checkAbsent(t, "after a restart", unfinished)
	for _, id := range ids {
		u.prints("queued", exitOK, "deliveries", "get", id)
	}
	operatorOf(t, s.URL).prints("as of log index", exitOK, "backup", filepath.Join(t.TempDir(), "x.tar"))
}

// A damaged backup is not restored, and leaves no files.
func TestDamagedBackupIsNotRestored(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev", "--admin-token", testAdminToken)
	u := newUser(t, s.URL, s.devKey())
	u.sent(exitOK, cmdtest.RefusingURL(), "--delay", "1h", "-d", "precious")
	dir := t.TempDir()
	file := filepath.Join(dir, "x.tar")
	admin := operatorOf(t, s.URL)
	admin.run(exitOK, "backup", file)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	i := bytes.Index(whole, []byte("precious"))
	if i < 0 {
		i = len(whole) / 2 // compressed
	}
	damaged := bytes.Clone(whole)
	damaged[i] ^= 1
	for name, b := range map[string][]byte{"flipped": damaged, "cut": whole[:len(whole)*2/3]} {
		bad := filepath.Join(dir, name)
		cmdtest.WriteFile(t, bad, b)
		admin.prints("damaged", exitFailed, "check", bad)
		admin.prints("damaged", exitFailed, "restore", bad, filepath.Join(dir, "made"))
		for _, left := range []string{"made", "made" + restoringSuffix} {
			checkAbsent(t, name, filepath.Join(dir, left))
		}
	}
	admin.prints("not empty", exitUsage, "restore", file, dir)
	admin.prints("as of log index", exitOK, "restore", file, filepath.Join(dir, "made"))
}
