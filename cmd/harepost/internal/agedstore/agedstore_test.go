package agedstore

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/harnesstest"
)

func smallOptions(t *testing.T) bench.AgedOptions {
	return bench.AgedOptions{
		Dir: filepath.Join(t.TempDir(), "data"), Applications: []string{"a", "b"}, Receiver: netip.MustParseAddrPort("127.0.0.1:9000"),
		Messages: 2 * bench.AgedDays, PayloadBytes: 300,
	}
}

func TestWriteDeliversMessagesOfEachApplicationOnEachDay(t *testing.T) {
	harnesstest.Long(t)
	o := smallOptions(t)
	key, err := Write(t.Context(), o)
	must(t, err)
	e, err := engine.Open(o.Dir, engine.Options{Transport: receiver{}, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	defer e.Close()
	a, err := e.Authenticate([]byte(key))
	must(t, err)
	var metrics bytes.Buffer
	e.WriteMetrics(&metrics)
	if !strings.Contains(metrics.String(), "\nharepost_clock_leap_seconds 0\n") {
		t.Error("the engine doubts the real clock")
	}
	for _, uid := range o.Applications {
		app, err := e.Catalog().App(t.Context(), a, uid)
		must(t, err)
		all := fanout.Cursor[fanout.ID]{Limit: 250}
		page, err := e.History().Messages(t.Context(), a, app.ID, fanout.Filter{}, all)
		must(t, err)
		if len(page.Items) != bench.AgedDays {
			t.Fatalf("%s has %d messages, want %d", uid, len(page.Items), bench.AgedDays)
		}
		for i, listed := range page.Items { // newest first
			m, err := e.History().Message(t.Context(), a, app.ID, listed.EventID, true)
			must(t, err)
			attempts, err := e.History().AttemptsOfMessage(t.Context(), a, app.ID, m.ID, fanout.Filter{}, all)
			must(t, err)
			days := int(time.Since(m.ID.Time()).Round(24*time.Hour).Hours() / 24)
			if days != i+1 || m.ID != listed.ID || len(m.Payload) != 300 || len(attempts.Items) != 1 || attempts.Items[0].Status != fanout.Success {
				t.Fatalf("message %d is %d days old, has %d bytes and the attempts %+v", i, days, len(m.Payload), attempts.Items)
			}
		}
	}
}

func TestWriteRefusesAnExistingDirectory(t *testing.T) {
	o := smallOptions(t)
	o.Dir = t.TempDir()
	if _, err := Write(t.Context(), o); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v", err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
