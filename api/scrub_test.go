package api

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/backup"
)

func TestSlowScrubDelaysNoResponseHead(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	finish := sync.OnceFunc(func() { close(release) })
	defer finish()
	s := startServer(t, Options{}, func(o *engine.Options) {
		o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
				<-release
			}
			return nil
		}))
	})
	s.scrubWait = 20 * time.Millisecond
	a, err := s.engine.Accounts().Create(t.Context(), "gone")
	if err == nil {
		err = s.engine.Accounts().Delete(t.Context(), a.Account.ID)
	}
	index, prepareErr := s.engine.PrepareScrub(t.Context())
	if err != nil || prepareErr != nil {
		t.Fatal(err, prepareErr)
	}
	scrub := func() string {
		return string(s.do("POST", "/v1/scrub", adminToken, fmt.Sprintf(`{"index":%d}`, index)).body)
	}
	if got := scrub(); !strings.Contains(got, `"status":"running"`) || !strings.Contains(got, `"done":false`) {
		t.Errorf("while the disk hangs: %s", got)
	}
	resp, conn := s.startBackup()
	defer conn.Close()
	finish()
	if _, err := backup.Read(resp.Body, nil); resp.StatusCode != 200 || err != nil {
		t.Errorf("backup: %s, %v", resp.Status, err)
	}
	if err := s.engine.Scrub(t.Context(), index); err != nil || !strings.Contains(scrub(), `"done":true`) {
		t.Errorf("afterwards: %s, %v", scrub(), err)
	}
	s.do("POST", "/v1/scrub", adminToken, `{"index":-1}`).refused(400)
	s.do("POST", "/v1/scrub/node", adminToken, `{}`).refused(400)
}
