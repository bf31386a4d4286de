package space

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/state"
)

func TestConditionsAndTheirAdviceFollowFromWhatFillsTheSpace(t *testing.T) {
	now := time.Now()
	full := func(r *report) { r.isShort, r.FreeBytes, r.spareBytes = true, gib/2, -gib/2 }
	limited := func(r *report) { r.LimitBytes, r.FreeBytes, r.spareBytes = 50*gib, 50*gib, 49*gib }
	overHalf := func(r *report) { r.FreeBytes, r.spareBytes = 40*gib, 39*gib }
	for name, tc := range map[string]struct {
		dataGiB int64
		sizes   state.Sizes
		change  func(*report)
		want    []string
	}{
		"history": {99, state.Sizes{Finished: 90 * gib, Dead: gib}, full,
			[]string{"error storage_full", "Restart the server with --max-data-bytes 68GiB,", "add at least 12 GiB"}},
		"history under a limit that should fit": {99, state.Sizes{Messages: 60 * gib}, func(r *report) { full(r); r.LimitBytes = 30 * gib },
			[]string{"error storage_full", "Shorten their retention"}},
		"dead letters": {99, state.Sizes{Finished: 30 * gib, Dead: 60 * gib}, full,
			[]string{"error storage_full", "Dead letters take 60 GiB", "harepost dead-letters purge"}},
		"a backlog that is smaller than the history": {65, state.Sizes{Finished: 35 * gib, Pending: 28 * gib},
			func(r *report) { r.isShort, r.FreeBytes, r.spareBytes = true, 35*gib, -gib },
			[]string{"error storage_full", "Pending deliveries take 28 GiB", "harepost destinations list"}},
		"other programs": {5, state.Sizes{Finished: 4 * gib}, full,
			[]string{"error storage_full", "Other files take 95 GiB of the disk, and the server's data 5.0 GiB"}},
		"a small disk before its first refusal": {0, state.Sizes{Finished: 480 << 20},
			func(r *report) {
				r.TotalBytes, r.DataBytes, r.FreeBytes, r.reserveBytes, r.spareBytes = 600<<20, 520<<20, 80<<20, 60<<20, 20<<20
			},
			[]string{"warning storage_low", "refused after 20 MiB more", "--max-data-bytes 378MiB"}},
		"at the limit": {50, state.Sizes{Finished: 49 * gib, HistorySince: now.Add(-3 * day)}, limited,
			[]string{"notice storage_at_limit", "holds about 3.0 days of history"}},
		"at the limit with less history than the window": {50, state.Sizes{Finished: 49 * gib, HistorySince: now.Add(-12 * time.Hour)}, limited,
			[]string{"warning storage_low", "only 12.0 h of history", "--idempotency-window 6h", "with a disk for --max-data-bytes 125GiB"}},
		"the same on a disk with room": {10, state.Sizes{Finished: 9 * gib, HistorySince: now.Add(-12 * time.Hour)},
			func(r *report) { r.LimitBytes, r.FreeBytes, r.spareBytes = 10*gib, 90*gib, 89*gib },
			[]string{"warning storage_low", "or with --max-data-bytes 25GiB"}},
		"at the limit after a refusal": {50, state.Sizes{Finished: 49 * gib, Dead: 1000, HistorySince: now.Add(-3 * day)},
			func(r *report) { limited(r); r.hasRefused = true },
			[]string{"warning storage_low", "refused within the last minute", "Wait until the oldest history is deleted"}},
		"a low disk after a refusal": {98, state.Sizes{Finished: 90 * gib}, func(r *report) { r.FreeBytes, r.spareBytes, r.hasRefused = 2*gib, gib, true },
			[]string{"warning storage_low", "Some were refused within the last minute."}},
		"an enlarged disk after a refusal": {10, state.Sizes{Finished: 9 * gib}, func(r *report) { r.FreeBytes, r.spareBytes, r.hasRefused = 90*gib, 89*gib, true }, nil},
		"at the limit after dead letters were deleted": {50, state.Sizes{Finished: 25 * gib, Dead: 24 * gib, HistorySince: now.Add(-3 * day)},
			func(r *report) { limited(r); r.deadLettersDeletedAt = now.Add(-time.Hour) },
			[]string{"warning storage_low", "dead letters are deleted", "restart the server with --max-data-bytes 69GiB", "dead-letters purge"}},
		"a backlog near the limit": {48, state.Sizes{Pending: 40 * gib}, limited,
			[]string{"warning storage_low", "mostly with pending deliveries"}},
		"a backlog above the limit": {56, state.Sizes{Pending: 55 * gib}, func(r *report) { limited(r); r.Full = true },
			[]string{"error storage_full", "at the server's limit", "Pending deliveries take 55 GiB"}},
		"a backlog above a low limit": {11, state.Sizes{Pending: 11 * gib}, func(r *report) { r.LimitBytes, r.FreeBytes, r.Full = 10*gib, 89*gib, true },
			[]string{"error storage_full", "restart the server with --max-data-bytes 69GiB"}},
		"a backlog at the highest limit that fits": {69, state.Sizes{Pending: 60 * gib}, func(r *report) { r.LimitBytes, r.FreeBytes, r.spareBytes = 69*gib, 31*gib, 30*gib },
			[]string{"warning storage_low", "a larger disk and a higher --max-data-bytes"}},
		"a server with more data than free space": {60, state.Sizes{Finished: 59 * gib}, overHalf, nil},
		"a node with more data than free space": {60, state.Sizes{Finished: 59 * gib}, func(r *report) { overHalf(r); r.inCluster = true },
			[]string{"warning storage_low", "39 GiB to spare, but it needs 60 GiB for a second copy", "--max-data-bytes 39GiB,", "add at least 26 GiB"}},
		"a node at the advised limit": {42, state.Sizes{Finished: 41 * gib, HistorySince: now.Add(-3 * day)},
			func(r *report) { r.LimitBytes, r.FreeBytes, r.spareBytes, r.inCluster = 40*gib, 58*gib, 57*gib, true },
			[]string{"notice storage_at_limit"}},
		"below the limit": {40, state.Sizes{Finished: 39 * gib, HistorySince: now.Add(-time.Hour)}, limited, nil},
	} {
		r := report{
			Usage:  Usage{DataBytes: tc.dataGiB * gib, TotalBytes: 100 * gib},
			survey: &survey{sizes: tc.sizes, stateBytes: tc.dataGiB * gib}, now: now, window: day, reserveBytes: gib, isLeader: true,
		}
		tc.change(&r)
		var text string
		list := r.conditions()
		for _, c := range list {
			text += fmt.Sprintln(c.Severity(), c.Kind.Name, c.Cause, c.Advice, c.Command)
		}
		if len(list) != min(len(tc.want), 1) {
			t.Errorf("%s: %q", name, text)
		}
		for _, part := range tc.want {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q lacks %q", name, text, part)
			}
		}
	}
}
