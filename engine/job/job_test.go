package job

import (
	"bytes"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A job's filter survives encoding. Without an ordering key it is written in version 1.
func TestFilterIsKept(t *testing.T) {
	at := time.UnixMilli(1781101330000).UTC()
	for key, version := range map[string]byte{"": version, "customer-7": orderedVersion} {
		j := Job{ID: 1, Account: 2, Kind: Purge, Status: Running, CreatedAt: at, UpdatedAt: at,
			Filter: delivery.Filter{Dead: true, IdempotencyKey: "k", OrderingKey: key, Until: at}}
		b := j.Append(nil)
		if b[0] != version {
			t.Errorf("ordering key %q: version %d, want %d", key, b[0], version)
		}
		var got Job
		r := wire.NewReader(b)
		got.Read(&r)
		if r.Err() != nil || len(r.Rest()) > 0 || got != j {
			t.Errorf("ordering key %q: got %+v, %v", key, got, r.Err())
		}
	}
}

// Each extended field alone selects a version that older releases refuse.
func TestExtendedFilterIsKeptInItsOwnVersion(t *testing.T) {
	at := time.UnixMilli(1781101330000).UTC()
	for _, f := range []delivery.Filter{
		{Failed: true}, {TargetContains: "a"}, {Destination: "flow:a"}, {Cause: "timeout"},
		{ResponseStatus: "5xx"}, {Cause: "timeout", OrderingKey: "k", Until: at},
	} {
		j := Job{ID: 1, Account: 2, Kind: Purge, Status: Running, CreatedAt: at, UpdatedAt: at, Filter: f}
		b := j.Append(nil)
		var got Job
		r := wire.NewReader(b)
		got.Read(&r)
		if b[0] <= orderedVersion || r.Err() != nil || len(r.Rest()) > 0 || got != j {
			t.Errorf("%+v: version %d, got %+v, %v", f, b[0], got.Filter, r.Err())
		}
	}
}

// Release 0.2.0 reads versions up to extendedVersion, and would run these jobs with a wider filter.
func TestCustomerFilterIsKeptInItsOwnVersion(t *testing.T) {
	at := time.UnixMilli(1781101330000).UTC()
	for _, f := range []delivery.Filter{
		{App: [20]byte{1}}, {Endpoint: [20]byte{19: 1}}, {EventType: "a"}, {UpdatedSince: at}, {FailedSince: at},
		{Queue: "q"}, {ScheduleID: "s"}, {CallbackOf: "hr_1"},
		{App: [20]byte{1}, Endpoint: [20]byte{2}, Cause: "timeout", OrderingKey: "k", Until: at},
	} {
		j := Job{ID: 1, Account: 2, Kind: Cancel, Status: Running, CreatedAt: at, UpdatedAt: at, Filter: f}
		b := j.Append(nil)
		var got Job
		r := wire.NewReader(b)
		got.Read(&r)
		if b[0] != customerVersion || r.Err() != nil || len(r.Rest()) > 0 || got != j {
			t.Errorf("%+v: version %d, got %+v, %v", f, b[0], got.Filter, r.Err())
		}
	}
}

// Logs show the same job id as the API.
// A field that the encoding forgets would widen the job.
func TestEveryFieldOfAFilterIsKept(t *testing.T) {
	at := time.UnixMilli(1781101330000).UTC()
	for field := range reflect.TypeFor[delivery.Filter]().Fields() {
		j := Job{ID: 1, Account: 2, Kind: Cancel, Status: Running, CreatedAt: at, UpdatedAt: at}
		v := reflect.ValueOf(&j.Filter).Elem().FieldByIndex(field.Index)
		for _, value := range []any{at, [20]byte{1}, true, uint64(1)} { // the number also makes a string
			if given := reflect.ValueOf(value); given.CanConvert(v.Type()) {
				v.Set(given.Convert(v.Type()))
			}
		}
		b := j.Append(nil)
		var got Job
		r := wire.NewReader(b)
		if got.Read(&r); v.IsZero() || r.Err() != nil || len(r.Rest()) > 0 || got != j {
			t.Errorf("%s: got %+v, %v", field.Name, got.Filter, r.Err())
		}
		if refused := b[0] > customerVersion; refused != (field.Name == "KeyID" || field.Name == "AsOf" || field.Name == "Payload" || field.Name == "HidesURLs") {
			t.Errorf("%s: release 0.3.0 refuses the job: %t", field.Name, refused)
		}
	}
}

// A job that has lost its tagged field, or has an unknown one, must not run with a wider filter.
func TestTaggedVersionNeedsAKnownTag(t *testing.T) {
	j := Job{Kind: Purge, Status: Running, Filter: delivery.Filter{KeyID: 1}}
	fixed := bytes.TrimSuffix(j.Append(nil), []byte("\x01\x00\x00\x00\x00\x00\x00\x00\x01"))
	for _, tagged := range []string{"", "\x7f\x01a", "\x01\x00\x00\x00\x00\x00\x00\x00\x00"} {
		r := wire.NewReader(append(fixed, tagged...))
		if j.Read(&r); r.Err() == nil {
			t.Errorf("%q is read as %+v", tagged, j.Filter)
		}
	}
}

func TestIDsAreLoggedInTextForm(t *testing.T) {
	var logs bytes.Buffer
	id := ID(58919590004529082)
	slog.New(slog.NewJSONHandler(&logs, nil)).Info("job ended", "job", id)
	if want := `"job":"` + id.String() + `"`; !bytes.Contains(logs.Bytes(), []byte(want)) {
		t.Errorf("%s, want %s", logs.String(), want)
	}
}

// A cancelled job reports its unvisited deliveries, and a completed job reports 0.
func TestRemaining(t *testing.T) {
	f := func(s Status, matched, done, skipped, want int64) {
		t.Helper()
		if got := (&Job{Status: s, Matched: matched, Done: done, Skipped: skipped}).Remaining(); got != want {
			t.Errorf("%s, %d matched, %d done, %d skipped: %d remain, want %d", s, matched, done, skipped, got, want)
		}
	}
	f(Running, 10, 3, 1, 6)
	f(Canceled, 10, 3, 1, 6)
	f(Done, 10, 9, 0, 0)
	f(Running, -1, 0, 0, 0)
	f(Running, 10, 12, 0, 0)
}

func TestSelectionIsKeptInItsOwnVersion(t *testing.T) {
	at := time.UnixMilli(1781101330000).UTC()
	for _, sel := range []fanout.Selection{
		{Kind: fanout.Failed, App: fanout.ID{1}, Endpoint: fanout.ID{2}, Since: at, Until: at.Add(time.Nanosecond)},
		{Kind: fanout.Missed, Tag: "t", AsOf: at},
		{Kind: fanout.Attempted, EventTypes: []string{"a", "b"}, Channel: "eu", ByCustomer: true, Status: new(fanout.Success), StatusClass: new(0)},
	} {
		j := Job{ID: 1, Account: 2, Kind: Resend, Status: Canceled, CreatedAt: at, UpdatedAt: at, Messages: &sel, Error: "why"}
		b := j.Append(nil)
		var got Job
		r := wire.NewReader(b)
		got.Read(&r)
		if b[0] <= extendedVersion || r.Err() != nil || len(r.Rest()) > 0 || !reflect.DeepEqual(got, j) {
			t.Errorf("%+v: version %d, got %+v, %v", sel, b[0], got.Messages, r.Err())
		}
	}
}
