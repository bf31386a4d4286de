package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A slowNetwork is a matrixNetwork whose receivers take two seconds.
type slowNetwork struct{ matrixNetwork }

func (n *slowNetwork) Do(req *transport.Request, res *transport.Result) {
	n.matrixNetwork.Do(req, res)
	res.Latency = 2 * time.Second
	time.Sleep(res.Latency)
}

// It is not parallel, because a process that is short of CPU gives no notice.
func TestDestinationBehindShowsCommandThatDrainsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, time.March, 1, 12, 30, 0, 0, time.UTC)))
		var log logBuffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		o := engine.Options{FS: memFS{vfs.NewMem()}, Transport: new(slowNetwork), Logger: logger, LogSegmentBytes: 256 << 10, LaneConcurrency: 2}
		o.State.CacheBytes, o.State.MemTableBytes, o.State.InMemoryDeliveries = 1<<20, 512<<10, 20 // the others wait on disk
		e, err := engine.Open(memDir, o)
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, e.Close()) })
		w := &matrixWorld{t: t}
		w.server, err = New(e, Options{AdminToken: adminToken, Svix: SvixOptions{JWTSecret: jwtSecret}, Logger: logger})
		must.NoError(t, err)
		t.Cleanup(func() { must.NoError(t, w.server.Shutdown(context.Background())) })

		created := w.post(adminToken, "/v1/accounts", `{"name":"shop","trusted":true}`)
		key, account := created["api_key"], created["account_id"]
		app := "/api/v1/app/" + w.post(key, "/api/v1/app", `{"name":"customer"}`)["id"]
		endpoint := w.post(key, app+"/endpoint", `{"url":"https://b.example.com/"}`)["id"]
		run := func(seconds int) {
			for range 2 * seconds {
				w.post(key, "/v1/send", `{"target":"https://a.example.com/","body":"{}"}`)
				w.post(key, app+"/msg", `{"eventType":"paid","payload":{}}`)
				time.Sleep(500 * time.Millisecond)
			}
			synctest.Wait()
		}
		list := func(c caller, state string) []any {
			return w.call(c, "GET", "/v1/destinations?state="+state, "").want(200)["data"].([]any)
		}
		run(45)
		if n := len(list(caller{token: key}, "behind")); n != 2 {
			t.Fatalf("%d destinations are behind, want the host and the endpoint:\n%s", n, &log)
		}
		for _, name := range []string{"https://a.example.com:443", "flow:" + endpoint} {
			path := "/v1/destinations/" + url.PathEscape(name)
			behind := func(c caller) map[string]any {
				return w.call(c, "GET", path, "").want(200)["data"].([]any)[0].(map[string]any)["behind"].(map[string]any)
			}
			b := behind(caller{token: key})
			command := fmt.Sprint("harepost destinations set ", name, " --parallelism ", b["suggested_parallelism"])
			if b["command"] != command || b["limit"] != 2.0 || b["limit_source"] != "default" || b["needs_max_in_flight"] != false {
				t.Errorf("%s: %v", name, b)
			}
			must.Equal(t, "the operator's command", behind(caller{token: adminToken, account: account})["command"], any(command+" --account-id "+account))
			if !strings.Contains(log.String(), `command="harepost destinations set `+name+" --parallelism ") {
				t.Errorf("the log lacks the command for %s:\n%s", name, &log)
			}
			w.call(caller{token: key}, "PATCH", path, fmt.Sprint(`{"parallelism":`, b["suggested_parallelism"], `}`)).want(200)
		}
		run(70)
		for _, d := range list(caller{token: key}, "waiting") {
			if d := d.(map[string]any); d["behind"] != nil || d["oldest_due_age_seconds"].(float64) > 2 {
				t.Errorf("has not caught up: %v", d)
			}
		}
	})
}
