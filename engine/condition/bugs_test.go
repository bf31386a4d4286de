package condition

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPanickingCheckFailsAlone(t *testing.T) {
	term, log := uint64(1), new(strings.Builder)
	b := newBoard(&term)
	b.opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	b.Register("broken", Node, func(s *Survey) error {
		s.Add(of(StorageLow, 0))
		panic("on purpose")
	})
	b.Register("working", Node, reporting(of(MemoryShort, 0)))
	for range 2 {
		if l := b.Watch(); l.Totals[CheckFailed] != 1 || l.Totals[StorageLow] != 1 || l.Totals[MemoryShort] != 1 {
			t.Errorf("the list has %q", kindsOf(l))
		}
	}
	if strings.Count(log.String(), "level=ERROR") != 1 || !strings.Contains(log.String(), "TestPanickingCheckFailsAlone") {
		t.Errorf("want one error with the stack in the log: %s", log)
	}
}

func TestObservedPanicIsLoggedRarelyAndIsAConditionForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, log := uint64(1), new(strings.Builder)
		b := newBoard(&term)
		b.opts.Logger = slog.New(slog.NewTextHandler(log, nil))
		b.Register("panics", Node, b.ReportPanics)
		b.Observe("a scan", func() {})
		b.NotePanic("a scan", io.EOF)
		if l := b.Local(); len(l.Conditions) != 0 {
			t.Errorf("without a panic the list has %q", kindsOf(l))
		}

		for range 15 {
			b.Observe("a scan", func() { panic("on purpose") })
			time.Sleep(time.Minute)
		}
		if found := b.Local().Conditions; len(found) != 1 || found[0].Kind != InternalError || found[0].Count != 15 {
			t.Errorf("the conditions are %+v", found)
		}
		if n := strings.Count(log.String(), "on purpose"); n != 2 {
			t.Errorf("the log has %d lines in 15 minutes, want 2: %s", n, log)
		}

		time.Sleep(bugMemory)
		if l := b.Local(); len(l.Conditions) != 0 {
			t.Errorf("later the list has %q", kindsOf(l))
		}
	})
}
