package api

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/wal"
)

// A hangingServer is a server in a synctest bubble, on a disk whose calls can hang.
type hangingServer struct {
	matrixWorld
	log   logBuffer
	block atomic.Pointer[func(errorfs.Op)]
}

func startHangingServer(t *testing.T, cluster Cluster, change func(*engine.Options)) *hangingServer {
	time.Sleep(time.Until(time.Date(2030, time.March, 1, 12, 30, 0, 0, time.UTC)))
	s := &hangingServer{matrixWorld: matrixWorld{t: t}}
	fs := errorfs.Wrap(memFS{vfs.NewMem()}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if block := s.block.Load(); block != nil {
			(*block)(op)
		}
		return nil
	}))
	logger := slog.New(slog.NewTextHandler(&s.log, nil))
	o := engine.Options{FS: fs, Transport: new(matrixNetwork), Logger: logger, LogSegmentBytes: 256 << 10}
	o.State.CacheBytes, o.State.MemTableBytes = 1<<20, 512<<10
	change(&o)
	e, err := engine.Open(memDir, o)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, e.Close()) })
	ofAPI := Options{AdminToken: adminToken, Metrics: e.WriteMetrics, Logger: logger}
	if cluster != nil {
		ofAPI.Cluster, ofAPI.NodeID = cluster, "n1"
	}
	s.server, err = New(e, ofAPI)
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, s.server.Shutdown(context.Background())) })
	return s
}

// hang blocks the calls that match, until resume is called or the test ends.
func (s *hangingServer) hang(matches func(errorfs.Op) bool) (resume func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	s.block.Store(new(func(op errorfs.Op) {
		if matches(op) {
			<-ctx.Done()
		}
	}))
	return func() { cancel(); synctest.Wait() }
}

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// wantGet checks the status and a part of the body that the operator gets at a path.
func (s *hangingServer) wantGet(path string, status int, text string) {
	s.t.Helper()
	if got := s.call(caller{token: adminToken}, "GET", path, ""); got.status != status || !strings.Contains(got.body, text) {
		s.t.Errorf("%s: %d %.600s, want %d with %q", path, got.status, got.body, status, text)
	}
}

func (s *hangingServer) wantReady() {
	s.t.Helper()
	s.wantGet("/readyz", 200, `"accepting_sends":true`)
	s.wantGet("/api/v1/health", 200, `"ok"`)
	s.wantGet("/metrics", 200, "\nharepost_accepting_sends 1\n")
}

func (s *hangingServer) wantStalled() {
	s.t.Helper()
	s.wantGet("/healthz", 200, `"ok"`)
	s.wantGet("/readyz", 503, `"condition":"storage_stalled"`)
	s.wantGet("/api/v1/health", 500, "does not respond")
	s.wantGet("/metrics", 200, "\nharepost_accepting_sends 0\n")
	s.wantGet("/metrics", 200, `harepost_conditions{kind="storage_stalled",severity="error"} 1`)
}

// A node whose log has waited 30 s for the disk is not ready. Its health checks, conditions and metrics still
// respond.
func TestServerWhoseDiskHangsIsNotReady(t *testing.T) {
	for name, matches := range map[string]func(errorfs.Op) bool{
		"syncs":  isSync,
		"writes": func(op errorfs.Op) bool { return op.Kind.ReadOrWrite() == errorfs.OpIsWrite },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var jump atomic.Int64
				s := startHangingServer(t, nil, func(o *engine.Options) {
					o.Now = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
				})
				key := s.post(adminToken, "/v1/accounts", `{"name":"shop","trusted":true}`)["api_key"]
				send := func() int {
					return s.call(caller{token: key}, "POST", "/v1/send", `{"target":"https://a.example.com/","body":"{}"}`).status
				}
				time.Sleep(2 * time.Minute)
				s.wantReady() // although idle

				resume := s.hang(matches)
				waiting := make(chan int, 1)
				go func() { waiting <- send() }()
				synctest.Wait()
				jump.Store(int64(time.Hour))
				time.Sleep(29 * time.Second)
				s.wantReady()
				jump.Store(0)
				time.Sleep(2 * time.Second)
				const failure, recovery = `level=ERROR msg="the disk does not respond`, "the disk responds again"
				if !strings.Contains(s.log.String(), failure) { // without any request
					t.Fatalf("the log lacks the error:\n%s", &s.log)
				}
				s.wantStalled()
				time.Sleep(5 * time.Minute)
				s.wantStalled()
				s.wantGet("/v1/conditions", 200, "The disk of the data directory "+memDir+" has not")
				s.wantGet("/v1/stats", 200, `"disk"`)
				if list := s.call(caller{token: key}, "GET", "/v1/conditions", "").body; !strings.Contains(list, "the data directory has not") {
					t.Errorf("the account's conditions lack the error, or have the path: %s", list)
				}
				must.Equal(t, "a new send", send(), 503)

				resume()
				s.wantReady()
				s.wantGet("/metrics", 200, `harepost_conditions{kind="storage_stalled",severity="error"} 0`)
				must.Equal(t, "the send that has waited", <-waiting, 202)
				must.Equal(t, "the next send", send(), 202)
				must.Equal(t, "logged failures", strings.Count(s.log.String(), failure), 1)
				must.Equal(t, "logged recoveries", strings.Count(s.log.String(), recovery), 1)
			})
		})
	}
}

// A storingFollower never leads, and has a log in which the test stores what a leader would send.
type storingFollower struct {
	neverLeads
	log *wal.Log
}

func (f *storingFollower) OpenLog(o engine.LogOptions) (_ engine.Log, err error) {
	f.log, err = wal.Open(o.Dir, wal.Options{FS: o.FS, SegmentBytes: o.SegmentBytes, Logger: o.Logger})
	return emptyLog{}, err
}

func TestFollowerWhoseDiskHangsIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := new(storingFollower)
		s := startHangingServer(t, following("n2"), func(o *engine.Options) { o.Replica = follower })
		t.Cleanup(func() { must.NoError(t, follower.log.Close()) })
		resume := s.hang(isSync)
		go func() { _ = follower.log.SetStable([]byte("a vote")) }() // Close returns its error
		time.Sleep(31 * time.Second)
		s.wantStalled()
		if s.server.engine.FitToLead() == nil {
			t.Error("the node is fit to lead")
		}
		resume()
		s.wantReady()
	})
}

// Pebble's metrics, and the end of a read from a snapshot, wait while Pebble syncs its manifest.
func TestReportsDoNotWaitForHangingState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startHangingServer(t, nil, func(o *engine.Options) { o.LogBytes = 1 }) // a commit flushes the state
		var hangs atomic.Bool
		s.hang(func(op errorfs.Op) bool {
			return isSync(op) && strings.Contains(op.Path, "MANIFEST") && !hangs.Swap(true)
		})
		key := s.post(adminToken, "/v1/accounts", `{"name":"shop","trusted":true}`)["api_key"]
		for !hangs.Load() {
			s.post(key, "/v1/send", `{"target":"https://a.example.com/","body":"`+strings.Repeat("x", 10_000)+`"}`)
			synctest.Wait()
		}
		respond := func(path, text string) {
			t.Helper()
			responded := make(chan struct{})
			go func() {
				defer close(responded)
				s.wantGet(path, 200, text)
			}()
			select {
			case <-responded:
			case <-time.After(5 * time.Second):
				t.Fatalf("%s waits for the disk", path)
			}
		}
		respond("/metrics", "\nharepost_data_bytes ")
		respond("/v1/stats", `"disk"`)

		s.hang(isSync)
		go s.call(caller{token: key}, "POST", "/v1/send", `{"target":"https://a.example.com/","body":"{}"}`)
		time.Sleep(31 * time.Second)
		respond("/v1/conditions", "storage_stalled")
	})
}
