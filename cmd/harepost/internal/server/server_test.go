package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/engine"
)

// The test reads the settings directly, because some take an hour to have a visible effect.
func TestFlagsReachTheirOwnSettings(t *testing.T) {
	c := mustParseServe(t, "--data-dir", "x", "--rate-limit", "2", "--destination-concurrency", "3", "--max-in-flight", "4",
		"--max-payload-bytes-in-flight", "77", "--duplicate-filter-bytes", "78",
		"--max-request-bytes", "5", "--max-connections", "6", "--max-url-chars", "7", "--max-headers", "8", "--max-header-bytes", "9",
		"--max-metadata-bytes", "10", "--idempotency-window", "11s", "--retention-finished", "12s", "--retention-dead", "13s", "--retention-audit", "21s",
		"--retention-payload", "14s", "--max-data-bytes", fmt.Sprint(engine.MinDataBytes+15), "--max-idempotency-key-chars", "16",
		"--idle-timeout", "17s", "--max-connections-per-address", "18", "--max-response-bytes-in-flight", "19")
	srv := &Server{memory: new(memoryWatcher), cfg: Config{Cmd: *c}}
	e, a := srv.engineOptions(), srv.apiOptions()
	f := func(setting string, got, want any) {
		t.Helper()
		if got != want {
			t.Errorf("%s is %v, want the flag's value %v", setting, got, want)
		}
	}
	f("RatePerMinute", e.RatePerMinute, 2)
	f("LaneConcurrency", e.LaneConcurrency, 3)
	f("MaxInFlight", e.MaxInFlight, 4)
	f("MaxPayloadBytesInFlight", e.MaxPayloadBytesInFlight, int64(77))
	f("DuplicateFilterBytes", e.State.DuplicateFilterBytes, int64(78))
	f("RequestBytes", a.RequestBytes, 5)
	f("Connections", a.Connections, 6)
	f("IdleTimeout", a.IdleTimeout, 17*time.Second)
	f("AddressConnections", a.AddressConnections, 18)
	f("ResponseBytes", a.ResponseBytes, int64(19))
	f("URLChars", a.URLChars, 7)
	f("Headers", a.Headers, 8)
	f("HeadersBytes", a.HeadersBytes, 9)
	f("MetadataBytes", a.MetadataBytes, 10)
	f("IdempotencyWindow", e.IdempotencyWindow, 11*time.Second)
	f("RetainFinished", e.RetainFinished, 12*time.Second)
	f("RetainAudit", e.RetainAudit, 21*time.Second)
	f("RetainDead", e.RetainDead, 13*time.Second)
	f("RetainPayload", e.RetainPayload, 14*time.Second)
	f("IdempotencyKeyChars", a.IdempotencyKeyChars, 16)
	f("MaxDataBytes", e.MaxDataBytes, int64(engine.MinDataBytes+15))
}

// The engine reports every failure of its storage by the same callback.
func TestStorageFailureExitsWithStatusThree(t *testing.T) {
	c := mustParseServe(t, "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0")
	var logs harness.Output
	cfg, err := c.Load(&logs)
	if err != nil {
		t.Fatal(err)
	}
	srv, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	srv.fail(errors.New("wal: sync segment 1: input/output error"))
	srv.fail(errors.New("another"))
	err = srv.Run(t.Context())
	if exit.StatusOf(err) != exit.StorageFailed {
		t.Errorf("run returned %v, status %d", err, exit.StatusOf(err))
	}
	if !strings.Contains(logs.String(), "input/output error") {
		t.Errorf("the reason was not logged:\n%s", logs.String())
	}
	// A real server would exit here; the test must clean up.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := errors.Join(srv.api.Shutdown(ctx), srv.Close()); err != nil {
		t.Error(err)
	}
}

// The exit status is the same if the storage fails at the end of the drain.
func TestStorageFailureWhileClosingIsReturned(t *testing.T) {
	c := mustParseServe(t, "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0")
	var logs harness.Output
	cfg, err := c.Load(&logs)
	if err != nil {
		t.Fatal(err)
	}
	srv, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := srv.Run(ctx); err != nil {
		t.Fatal(err)
	}
	srv.fail(errors.New("wal: sync segment 1: input/output error"))
	if err := srv.Close(); exit.StatusOf(err) != exit.StorageFailed {
		t.Errorf("close returned %v, status %d", err, exit.StatusOf(err))
	}
}
