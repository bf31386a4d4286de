package engine

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A send is a duplicate only while the first delivery exists. After a purge it creates a new
// delivery. This holds for single sends and batches, also across a restart.
func TestPurgeFreesIdempotencyKey(t *testing.T) {
	t.Parallel()
	var m statusReceiver
	m.status.Store(503)
	fs := vfs.NewMem()
	o := testOptions(t, fs)
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	ctx := context.Background()
	s := sendTo(receiver(t, m.serve), "{}")
	s.IdempotencyKey, s.Policy.MaxAttempts = "ord_1", 1
	send := func() Receipt {
		t.Helper()
		r, err := e.Send(ctx, a, s)
		if err != nil {
			t.Fatal(err)
		}
		await(t, e, a, r.ID) // it is found
		return r
	}
	inBatch := func() Receipt {
		t.Helper()
		results := make([]SendResult, 1)
		if e.SendBatch(ctx, a, []*Send{s}, results); results[0].Err != nil {
			t.Fatal(results[0].Err)
		}
		await(t, e, a, results[0].Receipt.ID)
		return results[0].Receipt
	}
	purge := func() {
		t.Helper()
		j, err := e.StartJob(ctx, a, JobPurge, Filter{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if j = awaitJob(t, e, a, j.ID); j.Done != 1 {
			t.Fatalf("purged %d, want 1", j.Done)
		}
	}
	first := send()
	if again := send(); !again.Duplicate || again.ID != first.ID {
		t.Errorf("while the dead letter is there: %+v, first %v", again, first.ID)
	}
	purge()
	second := send()
	if second.Duplicate || second.ID == first.ID {
		t.Errorf("after the purge: %+v", second)
	}
	if again := inBatch(); !again.Duplicate || again.ID != second.ID {
		t.Errorf("repeated after the purge: %+v, want %v", again, second.ID)
	}
	purge()
	closeEngine(t, e)
	e = openEngine(t, o)
	third := inBatch()
	if third.Duplicate {
		t.Errorf("after another purge and a restart: %+v", third)
	}
	if again := send(); !again.Duplicate || again.ID != third.ID {
		t.Errorf("repeated at last: %+v, want %v", again, third.ID)
	}
}

// A rollingUpgrade is the log of a cluster that has a node of the previous release until done is
// set.
type rollingUpgrade struct {
	*member
	done atomic.Bool
}

func (u *rollingUpgrade) OpenLog(o LogOptions) (Log, error) {
	_, err := u.member.OpenLog(o)
	return u, err
}

func (u *rollingUpgrade) OldestProtocol() (protocol int, node string) {
	if u.done.Load() {
		return Protocol, "n1"
	}
	return 1, "n2"
}

// A send whose key has a former form is found by each node that may lead, before, during and
// after an upgrade of the cluster.
func TestFormerIdempotencyKeyIsFoundDuringAndAfterUpgrade(t *testing.T) {
	t.Parallel()
	u := &rollingUpgrade{member: newSharedLog(1).member()}
	o := testOptions(t, vfs.NewMem())
	o.Replica = u
	e := openEngine(t, o)
	u.lead(t)
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	send := func(body, key, former string) Receipt {
		t.Helper()
		s := sendTo(target, body)
		s.IdempotencyKey, s.FormerIdempotencyKey = key, former
		r, err := e.Send(t.Context(), a, s)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	const key, former = "k", `"k"`
	before := send("before", former, "") // as the last release accepts it
	during := send("during", key, former)
	u.done.Store(true)
	after := send("after", key, former)
	for _, c := range []struct {
		body, key, former string
		first             Receipt
	}{
		{"before", key, former, before},
		{"during", key, former, during}, {"during", former, "", during}, // by a node of the last release
		{"after", key, former, after}, {"after", key, "", after},
	} {
		if r := send(c.body, c.key, c.former); !r.Duplicate || r.ID != c.first.ID {
			t.Errorf("accepted %s the upgrade, repeated with %s and %s: %+v, want %s", c.body, c.key, c.former, r, c.first.ID)
		}
	}
}
