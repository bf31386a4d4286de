package state

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/internal/randtest"
)

// A messageLog is a random log of messages, attempts, resends, cancellations and replays. Many of
// its commands are stale, and must be ignored.
type messageLog struct {
	rng      *rand.Rand
	now      time.Time
	entries  []Entry
	messages int
	records  []delivery.Record
	attempts map[delivery.ID]int
}

const (
	messageAccount = 7
	messagePayload = "the payload"
)

func newMessageLog(rng *rand.Rand, steps int) *messageLog {
	l := &messageLog{rng: rng, now: time.Unix(1_800_000_000, 0), attempts: make(map[delivery.ID]int)}
	owner := account.Account{ID: messageAccount, Secrets: []account.Secret{{Text: "whsec_eA=="}}}
	l.add(command.AppendCreateAccount(nil, &owner, &account.Key{Account: messageAccount}))
	l.addMessage(3)
	for range steps {
		rec := l.records[max(0, len(l.records)-1-rng.IntN(20))]
		switch n := rng.IntN(16); n {
		case 0, 1, 2:
			l.addMessage(rng.IntN(5))
		case 3:
			rec.ID, rec.Message.Manual = delivery.FirstID(l.now), true
			l.records = append(l.records, rec)
			l.add(command.AppendResend(nil, &command.Resend{
				Account: messageAccount, At: l.now.UnixMilli(), Records: [][]byte{delivery.AppendRecord(nil, &rec)},
			}))
		case 4, 5:
			l.add(command.AppendControl(nil, &command.Control{
				Kind: []job.Kind{job.Cancel, job.Replay}[n%2], Account: messageAccount, At: l.now.UnixMilli(), IDs: []delivery.ID{rec.ID},
			}))
		default:
			l.addAttempt(&rec)
		}
	}
	return l
}

func (l *messageLog) add(cmd []byte) {
	l.entries = append(l.entries, Entry{Index: uint64(len(l.entries)) + 1, Command: cmd})
	l.now = l.now.Add(time.Second)
}

func (l *messageLog) addMessage(endpoints int) {
	m := command.Message{
		Account: messageAccount, ID: delivery.FirstID(l.now), App: [20]byte{1}, EventType: "a",
		ExpiresAt: l.now.Add(120 * time.Hour).UnixMilli(), Payload: []byte(messagePayload),
	}
	for i := range endpoints {
		part := delivery.MessagePart{ID: m.ID, App: m.App, Endpoint: [20]byte{2, byte(i)}, EventType: m.EventType}
		rec := delivery.Record{ID: m.ID.ForEndpoint(part.Endpoint), Account: messageAccount, FlowKey: fmt.Sprint(i), Message: part}
		l.records, m.Records = append(l.records, rec), append(m.Records, delivery.AppendRecord(nil, &rec))
	}
	l.messages++
	l.add(command.AppendMessage(nil, &m))
}

func (l *messageLog) addAttempt(rec *delivery.Record) {
	l.attempts[rec.ID]++
	at := delivery.Attempt{Number: l.attempts[rec.ID], Outcome: delivery.OutcomeFailed, StartedAt: l.now, CreatedAt: l.now}
	c := command.Attempt{Account: messageAccount, ID: rec.ID, Number: at.Number, UpdatedAt: l.now.UnixMilli(), URL: "https://a.example/"}
	switch n := l.rng.IntN(6); {
	case n == 0:
		c.Status, at.Outcome = delivery.Delivered, delivery.OutcomeDelivered
	case n == 1:
		c.Status, c.URL = delivery.Canceled, ""
	case n == 2 || rec.Message.Manual:
		c.Status = delivery.DeadLetter
	default:
		c.Status, c.NextDue, at.NextAttemptAt = delivery.Retrying, l.now.UnixMilli(), l.now
	}
	for range 1 + l.rng.IntN(2) {
		l.add(command.AppendAttempt(nil, &c, &at))
	}
}

// dumpSettled stores the in-memory deliveries, verifies s, and returns all its keys and values.
func dumpSettled(t *testing.T, s *State) string {
	t.Helper()
	if err := s.Settle(); err != nil {
		t.Fatal(err)
	}
	if r, err := s.Verify(); err != nil || len(r.Findings) > 0 {
		t.Fatalf("verify: %v, %v", r.Findings, err)
	}
	var out strings.Builder
	err := s.db.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) error {
		_, err := fmt.Fprintf(&out, "%q %q\n", key, value)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// The stored bytes depend neither on batch boundaries, nor on eviction, nor on a rebuild.
func TestMessagesApplyDeterministically(t *testing.T) {
	randtest.Each(t, 6, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 9))
		log := newMessageLog(rng, 300).entries
		s := openState(t, vfs.NewMem(), Options{})
		applyAll(t, s, rng, log, 1)
		want := dumpSettled(t, s)
		for _, o := range []Options{{}, {YoungBytes: 1}, {YoungDeliveries: 5}} {
			fs, restartAt := vfs.NewMem(), 1+rng.IntN(len(log))
			s := openState(t, fs, o)
			applyAll(t, s, rng, log[:restartAt], 50)
			if err := errors.Join(s.Flush(), s.Close()); err != nil {
				t.Fatal(err)
			}
			s = openState(t, fs, o)
			for _, e := range log[s.Low()-1 : restartAt] {
				if err := s.Rebuild(e); err != nil {
					t.Fatal(err)
				}
			}
			applyAll(t, s, rng, log[restartAt:], 50)
			if d := diff(dumpSettled(t, s), want); d != "" || s.inMemory.bytes != 0 {
				t.Fatalf("restart at %d: %d bytes remain in memory; %s", restartAt, s.inMemory.bytes, d)
			}
		}
	})
}

func TestMessagePayloadIsStoredOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(randtest.Seed(t), 9))
	l := newMessageLog(rng, 300)
	s := openState(t, vfs.NewMem(), Options{})
	applyAll(t, s, rng, l.entries, 20)
	if n := strings.Count(dumpSettled(t, s), messagePayload); n != l.messages {
		t.Errorf("%d payloads are stored for %d messages", n, l.messages)
	}
}

func TestFirstAttemptsShareThePayloadOfTheCommand(t *testing.T) {
	l := newMessageLog(nil, 0)
	s := openState(t, vfs.NewMem(), Options{})
	if err := s.Apply(l.entries, nil); err != nil {
		t.Fatal(err)
	}
	cmd := l.entries[1].Command
	for _, rec := range l.records {
		f, _, err := s.FindPending(messageAccount, rec.ID, 1)
		if err != nil {
			t.Fatal(err)
		}
		payload, _, err := s.Payload(&f, &rec, l.now)
		if err != nil || &payload[0] != &cmd[bytes.Index(cmd, []byte(messagePayload))] {
			t.Errorf("%s has a copy of the payload: %v", rec.ID, err)
		}
	}
}
