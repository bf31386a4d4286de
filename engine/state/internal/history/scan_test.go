package history

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// scanFor returns a scan before a time, which appends the messages with an outcome to found.
func scanFor(outcome fanout.Outcome, before time.Time, found *[]delivery.ID) *Scan {
	return &Scan{
		Query:    &Query{Account: testAccount, App: testApp, Filter: fanout.Filter{Before: before}, Cursor: fanout.Cursor[fanout.ID]{Limit: 50}},
		Outcome:  outcome,
		InMemory: func(func(delivery.ID) bool) []Waiting { return nil },
		Visit: func(m *Message, summarize func() Summary) bool {
			if s := summarize(); s.Outcome() == outcome {
				*found = append(*found, m.ID)
			}
			return true
		},
	}
}

// attempted stores a message with one attempt at each endpoint, and returns its id.
func (f *fixture) attempted(at time.Time, status int, retrying bool, endpoints ...fanout.ID) delivery.ID {
	m := f.newMessage(at)
	f.must(f.writer.PutMessage(f.batch, &m, nil))
	for _, endpoint := range endpoints {
		d, made := f.newDelivery(&m, endpoint), firstAttempt(at, status, nil)
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, retrying))
	}
	return m.ID
}

func TestScanIsBoundedAndFindsFailuresThroughTheIndex(t *testing.T) {
	f := newFixture(t)
	want := map[fanout.Outcome][]delivery.ID{}
	for i := range 2500 {
		at, endpoint := start.Add(time.Duration(i)*time.Minute), [...]fanout.ID{testEndpoint, sparseEndpoint}[i/500%2]
		switch i % 500 {
		case 1:
			want[fanout.OutcomeFailed] = append(want[fanout.OutcomeFailed], f.attempted(at, 500, false, endpoint))
		case 2:
			want[fanout.OutcomePending] = append(want[fanout.OutcomePending], f.attempted(at, 500, true, endpoint))
		default:
			f.attempted(at, 200, false, endpoint)
		}
	}
	f.commit()
	for outcome, ids := range want {
		slices.Reverse(ids)
		var found []delivery.ID
		s, counts := scanFor(outcome, start.Add(3*day), &found), []int(nil)
		for done := false; !done; {
			f.moves = new(int)
			scanned, last, err := f.Scan(s)
			if err != nil || *f.moves > 8*maxScannedMessages {
				t.Fatalf("%s: a page took %d seeks and steps; error: %v", outcome, *f.moves, err)
			}
			done, s.Cursor.From, counts = last, scanned.Last, append(counts, scanned.Messages)
			if reached := map[bool]time.Time{false: scanned.Last.Time(), true: s.Filter.Before.Add(-maxSpan)}[done]; !scanned.Until.Equal(reached) {
				t.Errorf("%s: the scan has reached %v, want %v", outcome, scanned.Until, reached)
			}
		}
		if !slices.Equal(found, ids) || !slices.Equal(counts, []int{1000, 1000, 500}) {
			t.Errorf("%s: found %v in pages that examined %v; want %v", outcome, found, counts, ids)
		}

		found, f.moves = nil, new(int)
		s.Cursor.From, s.Cursor.Limit, s.Endpoints = fanout.ID{}, 1, []fanout.ID{testEndpoint, sparseEndpoint}
		if _, done, err := f.Scan(s); err != nil || !done || !slices.Equal(found, ids) || *f.moves > 150 {
			t.Errorf("%s by the index: found %v with %d seeks and steps, want %v; done: %v, error: %v", outcome, found, *f.moves, ids, done, err)
		}
	}
}

func TestScanOfWideMessagesEndsAtItsBoundOnKeys(t *testing.T) {
	f := newFixture(t)
	endpoints := make([]fanout.ID, 100)
	for i := range endpoints {
		endpoints[i] = fanout.ID{1, byte(i)}
	}
	for i := range 5 {
		f.attempted(start.Add(time.Duration(i)*time.Second), 200, false, endpoints...)
	}
	f.commit()
	s := scanFor(fanout.OutcomeFailed, start.Add(day), new([]delivery.ID))
	f.moves = new(int)
	s.Visit = func(_ *Message, summarize func() Summary) bool {
		for range maxScannedKeys / len(endpoints) / 2 { // as if the message had that many more endpoints
			summarize()
		}
		return true
	}
	if scanned, done, err := f.Scan(s); err != nil || done || scanned.Messages != 2 {
		t.Errorf("examined %d messages, want 2; done: %v, error: %v", scanned.Messages, done, err)
	}
}

func TestSummaryIsNotExactWithoutItsSources(t *testing.T) {
	f := newFixture(t)
	tracked, released := f.newMessage(start), f.newMessage(start.Add(day))
	tracked.Tracked, tracked.EventID = true, "kept"
	f.must(f.writer.PutMessage(f.batch, &tracked, nil))
	f.must(f.writer.PutMessage(f.batch, &released, nil))
	f.commit()
	check := func(name string, m *Message, exact bool) {
		if s, err := f.Summarize(m); err != nil || s.Exact != exact || s.Outcome() != fanout.OutcomeUnmatched {
			t.Errorf("%s: %+v, %v; want unmatched, exact: %v", name, s, err, exact)
		}
	}
	check("new", &tracked, true)
	check("from release 0.2.0", &released, false)
	f.drop(f.plan(testAccount, Cutoffs{Before: start.Add(time.Hour).UnixMilli(), EventIDs: true, Remembered: start.UnixMilli()}))
	check("kept only for its eventId", &tracked, false)
}

// BenchmarkScan times a scan that reaches its bound, among HAREPOST_HISTORY_N attempts on disk. Each
// message has four endpoints.
func BenchmarkScan(b *testing.B) {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("HAREPOST_HISTORY_N"), "20000"))
	f := openFixture(b, vfs.Default, b.TempDir(), 32<<20)
	f.must(err)
	sample := f.fill(n, 89*day)
	f.must(f.db.Flush())
	for name, visit := range map[string]func(*Message, func() Summary) bool{
		"status": func(_ *Message, summarize func() Summary) bool { return summarize().Failed >= 0 },
		"payload": func(m *Message, _ func() Summary) bool {
			_, err := f.PayloadOf(m, start.UnixMilli())
			return err == nil
		},
	} {
		b.Run(name, func(b *testing.B) {
			f.moves = new(int)
			for i := 0; b.Loop(); i++ {
				s := scanFor(fanout.OutcomeSkipped, sample[len(sample)-1-7*i%(len(sample)/2)].ID.Time(), nil)
				s.Visit = visit
				_, _, err := f.Scan(s)
				f.must(err)
			}
			b.ReportMetric(float64(*f.moves)/float64(b.N), "keys/op")
		})
	}
}
