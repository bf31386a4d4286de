package retention

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/test/must"
)

// kept returns what is stored of a message: "all", "row" or "nothing".
func kept(t *testing.T, c *core.Core, a account.ID, id delivery.ID) string {
	_, _, err := coretest.State(c).History().Payload(a, id, 0)
	if err == nil {
		return "all"
	}
	if _, err = coretest.State(c).History().Message(a, id); err == nil {
		return "row"
	}
	if !errors.Is(err, fanout.ErrNotFound) {
		t.Fatal(err)
	}
	return "nothing"
}

func TestDropExpiredDropsPayloadsAndThenMessages(t *testing.T) {
	const day = 24 * time.Hour
	c := coretest.New(t)
	s, a := New(c, Periods{Messages: 10 * day}), coretest.NewAccount(t, c)
	id, _ := coretest.AcceptMessage(t, c, a, nil, "x")
	before := coretest.State(c).Applied()
	for pass, want := range []string{"all", "row", "row", "nothing", "nothing"} {
		coretest.Advance(c, 3*day)
		if s.DropExpired(t.Context(), coretest.State(c)); kept(t, c, a, id) != want {
			t.Errorf("pass %d kept %s, want %s", pass, kept(t, c, a, id), want)
		}
	}
	if n := coretest.State(c).Applied() - before; n != 2 {
		t.Errorf("%d commands, want one for each pass that dropped data", n)
	}
}

// Pending messages cut the dropped history into many small ranges, each of which Pebble estimates as a block.
func TestDroppedBytesAreNoMoreThanTheStoreHas(t *testing.T) {
	c := coretest.New(t)
	s, a := New(c, Periods{Messages: time.Hour}), coretest.NewAccount(t, c)
	for range 1000 {
		coretest.Advance(c, time.Second)
		coretest.AcceptMessage(t, c, a, nil, "x")
		coretest.AcceptMessage(t, c, a, nil, "x", fanout.ID{1})
	}
	st := coretest.State(c)
	must.NoError(t, st.Flush())
	var log strings.Builder
	c.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	stored := st.DiskBytes()
	coretest.Advance(c, 3*time.Hour)
	must.NoError(t, s.dropExpiredHistory(t.Context(), st, c.Now()))
	var line struct {
		Bytes int64 `json:"bytes_about"`
	}
	must.NoError(t, json.Unmarshal([]byte(log.String()), &line))
	if line.Bytes == 0 || line.Bytes > stored {
		t.Errorf("%d bytes are said to be dropped, of %d", line.Bytes, stored)
	}
}

// The data limit never drops the payload of a pending delivery.
func TestTrimDropsAllMessagesExceptPendingOnes(t *testing.T) {
	c := coretest.New(t)
	a, want := coretest.NewAccount(t, c), make(map[delivery.ID]string)
	for i := range 9 {
		coretest.Advance(c, time.Second)
		if i%3 == 2 {
			id, _ := coretest.AcceptMessage(t, c, a, nil, "x")
			want[id] = "nothing"
			continue
		}
		id, records := coretest.AcceptMessage(t, c, a, nil, "x", fanout.ID{1})
		if want[id] = "all"; i%3 == 1 {
			coretest.FailAttempt(t, c, &records[0], nil, "busy")
		}
	}
	q := New(c, Periods{}).NewQuota(1, 1, time.Hour, nil)
	for step, left := 0, true; left; step++ {
		var err error
		if left, err = q.Trim(t.Context(), coretest.State(c), 2); err != nil || step > 3 {
			t.Fatalf("step %d, for three messages to drop: %v", step, err)
		}
	}
	for id, want := range want {
		if got := kept(t, c, a, id); got != want {
			t.Errorf("message of %v: kept %s, want %s", id.Time(), got, want)
		}
	}
	coretest.Verify(t, c)
}

func TestSweepDropsHistoryOfDeletedAccount(t *testing.T) {
	c := coretest.New(t)
	a := coretest.NewAccount(t, c)
	id, records := coretest.AcceptMessage(t, c, a, nil, "x", fanout.ID{1}, fanout.ID{2})
	coretest.FailAttempt(t, c, &records[0], nil, "busy")
	coretest.Commit(t, c, command.AppendDeleteAccount(nil, a, c.Now().UnixMilli()))
	coretest.Verify(t, c)
	if New(c, Periods{}).sweep(t.Context()); kept(t, c, a, id) != "nothing" {
		t.Error("the message outlived its account")
	}
	coretest.Verify(t, c) // reports any key without an account
}
