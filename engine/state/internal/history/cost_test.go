package history

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
)

var sparseEndpoint = fanout.ID{3}

// fill stores about n attempts over a span of time, and returns a sample of the messages.
//
// All belong to one application. Each message goes to testEndpoint and to three of 1,000 others.
// There are 8 common event types, and 1 in 50 attempts fails. Ten messages are rare in every way:
// type, channel, tag, a 404, a planned retry, and a delivery to sparseEndpoint.
func (f *fixture) fill(n int, span time.Duration) (sample []Message) {
	messages, random := n/4, rand.New(rand.NewPCG(1, 2))
	response := []byte(`{"ok":true}`)
	for i := range messages {
		at, rare := start.Add(span/time.Duration(messages)*time.Duration(i)), i%(messages/10) == 0
		m := f.newMessage(at)
		m.EventType, m.EventID = "type."+strconv.Itoa(random.IntN(8)), "event-"+strconv.Itoa(i)
		endpoints := [4]fanout.ID{testEndpoint}
		for k := 1; k < len(endpoints); k++ {
			other := (3*i + k) % 1000
			endpoints[k] = fanout.ID{4, byte(other >> 8), byte(other)}
		}
		if i%10 < 2 {
			m.Tags = []string{"common"}
		}
		if rare {
			m.Tags = append(m.Tags, "rare")
			m.EventType, m.Channels, endpoints[1] = "rare", []string{"rare"}, sparseEndpoint
		} else if i%10 == 1 {
			m.Channels = []string{"eu"}
		}
		f.must(f.writer.PutMessage(f.batch, &m, fmt.Appendf(nil, `{"order":%d,"total":%d}`, i, random.Uint32())))
		for _, endpoint := range endpoints {
			status := 200
			if rare {
				status = 404
			} else if random.IntN(50) == 0 {
				status = 503
			}
			d, made := f.newDelivery(&m, endpoint), firstAttempt(at, status, response)
			f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, rare))
		}
		if i%256 == 0 {
			f.commit()
			sample = append(sample, m)
		}
	}
	f.commit()
	return sample
}

// A pageCase reads a page of 50 that ends at the message m, and returns the number of items.
type pageCase struct {
	name string
	read func(m *Message) (int, error)
}

func itemCount[T any](page fanout.Page[T], err error) (int, error) { return len(page.Items), err }

func (f *fixture) pageCases() []pageCase {
	query := func(m *Message, filter fanout.Filter) *Query {
		filter.Before, filter.WithContent = m.ID.Time().Add(time.Millisecond), true
		return &Query{Account: testAccount, App: testApp, Filter: filter, Cursor: fanout.Cursor[fanout.ID]{Limit: 50}}
	}
	type read = func(*Message) (int, error)
	messages := func(filter fanout.Filter) read {
		return func(m *Message) (int, error) { return itemCount(f.Messages(query(m, filter))) }
	}
	attempts := func(endpoint fanout.ID, filter fanout.Filter) read {
		return func(m *Message) (int, error) { return itemCount(f.AttemptsOfEndpoint(query(m, filter), endpoint)) }
	}
	attempted := func(filter fanout.Filter) read {
		return func(m *Message) (int, error) {
			return itemCount(f.MessagesOfEndpoint(query(m, filter), testEndpoint))
		}
	}
	rareType, rareChannel := fanout.Filter{EventTypes: []string{"rare"}}, fanout.Filter{Channel: "rare"}
	return []pageCase{
		{"messages/all", messages(fanout.Filter{})},
		{"messages/rare-type", messages(rareType)},
		{"messages/rare-channel", messages(rareChannel)},
		{"messages/rare-tag", messages(fanout.Filter{Tag: "rare"})},
		{"messages/common-tag-rare-channel", messages(fanout.Filter{Tag: "common", Channel: "rare"})},
		{"attempts/rare-tag", attempts(testEndpoint, fanout.Filter{Tag: "rare"})},
		{"attempted/rare-tag", attempted(fanout.Filter{Tag: "rare"})},
		{"attempts/all", attempts(testEndpoint, fanout.Filter{})},
		{"attempts/failed", attempts(testEndpoint, fanout.Filter{Status: new(fanout.Fail)})},
		{"attempts/rare-class", attempts(testEndpoint, fanout.Filter{StatusClass: new(400)})},
		{"attempts/rare-type", attempts(testEndpoint, rareType)},
		{"attempts/rare-channel", attempts(testEndpoint, rareChannel)},
		{"attempts/combined", attempts(testEndpoint, fanout.Filter{Status: new(fanout.Fail), Channel: "eu", EventTypes: []string{"type.1", "type.2", "type.3"}})},
		{"attempts/sparse-endpoint", attempts(sparseEndpoint, fanout.Filter{})},
		{"attempts/of-message", func(m *Message) (int, error) { return itemCount(f.AttemptsOfMessage(query(m, fanout.Filter{}), m)) }},
		{"attempted/all", attempted(fanout.Filter{})},
		{"attempted/rare-status", attempted(fanout.Filter{Status: new(fanout.Sending)})},
		{"event-id", func(m *Message) (int, error) {
			_, err := f.EventID(testAccount, testApp, m.EventID)
			return 1, err
		}},
		{"stats", func(m *Message) (int, error) {
			_, err := f.Stats(testAccount, testApp, testEndpoint, m.ID.Time().Add(-28*day), m.ID.Time())
			return 1, err
		}},
	}
}

// A page of messages or attempts reads no items that its filter rejects, except among the attempts of one message.
// The endpoint has 8,000 attempts, far more than any read may visit.
func TestPageCostsWhatItReturns(t *testing.T) {
	f := newFixture(t)
	sample := f.fill(32_000, time.Hour)
	for _, c := range f.pageCases() {
		f.moves = new(int)
		items, err := c.read(&sample[len(sample)-1])
		limit := 50 + 8*items
		if c.name == "stats" {
			limit += 60 + 8000/60 // the counters, and the attempts of a minute
		}
		if err != nil || items == 0 || *f.moves > limit {
			t.Errorf("%s: %d items took %d seeks and steps, want at most %d; error: %v", c.name, items, *f.moves, limit, err)
		}
	}
}

// fillTypes stores two attempted messages for each of n event types. As by the leader, they are
// pooled after the first 150.
func (f *fixture) fillTypes(n int) (last Message) {
	for i := range 2 * n {
		last = f.newMessage(start.Add(time.Duration(i) * time.Millisecond))
		last.EventType, last.Pooled = "type."+strconv.Itoa(i%n), i >= 150
		f.must(f.writer.PutMessage(f.batch, &last, nil))
		d, made := f.newDelivery(&last, testEndpoint), firstAttempt(last.ID.Time(), 200, nil)
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, false))
	}
	f.commit()
	return last
}

// typeCases are the pages for fillTypes, with and without a filter by type.
func (f *fixture) typeCases() (cases []pageCase) {
	for _, types := range [][]string{nil, {"type.1", "type.170"}} {
		q := &Query{Account: testAccount, App: testApp, Now: start.Add(time.Hour), Filter: fanout.Filter{EventTypes: types}, Cursor: fanout.Cursor[fanout.ID]{Limit: 50}}
		name := fmt.Sprintf("/%d-selected", len(types))
		cases = append(cases,
			pageCase{"messages" + name, func(*Message) (int, error) { return itemCount(f.Messages(q)) }},
			pageCase{"attempts" + name, func(*Message) (int, error) { return itemCount(f.AttemptsOfEndpoint(q, testEndpoint)) }},
			pageCase{"attempted" + name, func(*Message) (int, error) { return itemCount(f.MessagesOfEndpoint(q, testEndpoint)) }})
	}
	return cases
}

func TestPageCostDoesNotGrowWithEventTypes(t *testing.T) {
	f := newFixture(t)
	last := f.fillTypes(3000)
	for _, c := range f.typeCases() {
		f.moves = new(int)
		items, err := c.read(&last)
		limit := 50 + 8*items
		if items == 50 {
			limit += 3 * 150 // the series of the types before the pool
		}
		if err != nil || items != 50 && items != 4 || *f.moves > limit {
			t.Errorf("%s: %d items took %d seeks and steps, want at most %d; error: %v", c.name, items, *f.moves, limit, err)
		}
	}
}

func TestPageOfDestinationsDoesNotGrowWithEndpoints(t *testing.T) {
	f := newFixture(t)
	m := f.newMessage(start)
	for i := range 1000 {
		d, made := f.newDelivery(&m, fanout.ID{1, byte(i >> 8), byte(i)}), firstAttempt(start, 200, nil)
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, false))
	}
	f.commit()
	for _, c := range []fanout.Cursor[fanout.ID]{{}, {Descending: true}, {From: fanout.ID{1, 2}}, {From: fanout.ID{1, 2}, Back: true}} {
		c.Limit, f.moves = 10, new(int)
		if items, err := itemCount(f.Destinations(&m, c)); err != nil || items != 10 || *f.moves > 60 {
			t.Errorf("%+v: %d items took %d seeks and steps; error: %v", c, items, *f.moves, err)
		}
	}
}

func BenchmarkPagesAmongTypes(b *testing.B) {
	for _, types := range []int{1000, 10_000} {
		f := newFixture(b)
		last := f.fillTypes(types)
		f.must(f.db.Flush())
		for _, c := range f.typeCases() {
			b.Run(fmt.Sprint(types, "/", c.name), func(b *testing.B) {
				f.moves = new(int)
				for b.Loop() {
					_, err := c.read(&last)
					f.must(err)
				}
				b.ReportMetric(float64(*f.moves)/float64(b.N), "keys/op")
			})
		}
	}
}

func TestFirstAttemptWritesFourKeysWithoutReading(t *testing.T) {
	f := newFixture(t)
	f.writer = NewWriter(nil) // a read would panic
	m := f.newMessage(start)
	d, made := f.newDelivery(&m, testEndpoint), firstAttempt(start, 200, []byte("ok"))
	put := func() { f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, false)) }
	put()
	f.commit()
	if got, want := f.keyCounts(), map[string]int{"A": 1, "C": 1, "G": 1, "I": 1}; !maps.Equal(got, want) {
		t.Errorf("keys: %v, want %v", got, want)
	}
	if n := testing.AllocsPerRun(100, put); n > 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

// benchmarkSize returns HAREPOST_HISTORY_N.
func benchmarkSize(b *testing.B) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("HAREPOST_HISTORY_N"), "20000"))
	if err != nil || n < 1000 {
		b.Fatal("HAREPOST_HISTORY_N must be a number of at least 1000")
	}
	return n
}

// timePages reports the time and cost of read, which returns the number of items.
func (f *fixture) timePages(b *testing.B, read func() (int, error)) {
	var took []time.Duration
	items := 0
	f.moves = new(int)
	for b.Loop() {
		began := time.Now()
		n, err := read()
		if err != nil {
			b.Fatal(err)
		}
		items, took = items+n, append(took, time.Since(began))
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(float64(items)/float64(b.N), "items/op")
	b.ReportMetric(float64(*f.moves)/float64(b.N), "keys/op")
}

// BenchmarkPages times reads among HAREPOST_HISTORY_N attempts of 89 days, on disk and with the
// state's default sizes. Each page ends at a random time in the later half.
func BenchmarkPages(b *testing.B) {
	n := benchmarkSize(b)
	f, began := openFixture(b, vfs.Default, b.TempDir(), 32<<20), time.Now()
	sample := f.fill(n, 89*day)
	sample = sample[len(sample)/2:]
	f.must(f.db.Flush())
	b.Logf("stored %d attempts in %v; %d bytes on disk each, including their messages",
		n, time.Since(began).Round(time.Second), f.db.Metrics().Total().TablesSize/int64(n))
	for _, c := range f.pageCases() {
		b.Run(c.name, func(b *testing.B) {
			f.timePages(b, func() (int, error) { return c.read(&sample[rand.IntN(len(sample))]) })
		})
	}
}

// BenchmarkPutAttempt stores one of the ten attempts of a message, in batches of eight messages.
func BenchmarkPutAttempt(b *testing.B) {
	f := openFixture(b, vfs.Default, b.TempDir(), 32<<20)
	var m Message
	for i := 0; b.Loop(); i++ {
		if i%10 == 0 {
			m = f.newMessage(start.Add(time.Duration(i/10) * time.Millisecond))
			f.must(f.writer.PutMessage(f.batch, &m, nil))
		}
		d, made := f.newDelivery(&m, fanout.ID{1, byte(i * 7 % 10)}), firstAttempt(m.ID.Time(), 200, nil)
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, false))
		if i%80 == 0 {
			f.commit()
		}
	}
}
