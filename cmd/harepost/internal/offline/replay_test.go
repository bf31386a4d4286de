package offline

import (
	"bytes"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
	"github.com/harepost/harepost/wal"
)

var quiet = slog.New(slog.DiscardHandler)

const sends = 6

// recordHistory returns the log of an engine with encryption: an account, and sends that are
// delivered, ordered or canceled.
func recordHistory(t *testing.T) (history []state.Entry) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	address := netip.MustParseAddrPort(receiver.Listener.Addr().String())
	tr, err := transport.New(transport.Options{Logger: quiet, EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	must.NoError(t, err)
	defer tr.Close()
	line, err := seal.NewKeyLine(rand.Reader, "k1")
	must.NoError(t, err)
	keys, err := seal.ParseKeyring([]byte(line))
	must.NoError(t, err)
	fs := vfs.NewMem()
	e, err := engine.Open("data", engine.Options{FS: fs, Transport: tr, Keyring: keys, DevLoopback: true, Logger: quiet, LogSegmentBytes: 256 << 10})
	must.NoError(t, err)
	defer e.Close()
	a, err := e.Accounts().Create(t.Context(), "test")
	must.NoError(t, err)
	for i := range sends {
		r, err := e.Send(t.Context(), a.Account.ID, &engine.Send{
			Target: engine.Target{URL: receiver.URL + "/", Scheme: "http", Host: address.Addr().String(), Port: address.Port(), URI: "/"},
			Method: "POST", Body: []byte("body"), OrderingKey: strings.Repeat("k", i%2),
			Policy: engine.Policy{MaxAttempts: 1, Jitter: engine.JitterNone, BaseDelay: time.Second, MaxDelay: time.Second, Timeout: 10 * time.Second},
		})
		must.NoError(t, err)
		if i == 3 {
			if _, err := e.Cancel(t.Context(), a.Account.ID, r.ID); !errors.Is(err, engine.ErrFinished) {
				must.NoError(t, err)
			}
		}
	}
	must.NoError(t, e.Close())
	_, err = wal.ReadIntact(fs, "data/wal", 1, func(e wal.Entry) error {
		history = append(history, state.Entry{Index: uint64(e.Index), Command: bytes.Clone(e.Data)})
		return nil
	})
	must.NoError(t, err)
	return history
}

// logWithout writes a log with one segment per entry, then removes the lost entry's segment.
func logWithout(t *testing.T, history []state.Entry, lost int) vfs.FS {
	fs := vfs.NewMem()
	for _, e := range history {
		l, err := wal.Open("wal", wal.Options{FS: fs, Logger: quiet, SegmentBytes: wal.MinSegmentBytes, Committed: func([]wal.Entry) {}})
		must.NoError(t, err)
		l.Start()
		must.NoError(t, errors.Join(l.Append(wal.Entry{Term: 1, Data: e.Command}), l.Close()))
	}
	report, err := wal.Verify(fs, "wal")
	must.NoError(t, err)
	must.NoError(t, fs.Remove(path.Join("wal", report.Segments[lost].Name)))
	return fs
}

// stateWith returns a newly opened state that has flushed some entries.
func stateWith(t *testing.T, entries []state.Entry) *state.State {
	o := state.Options{FS: vfs.NewMem(), Logger: quiet, CacheBytes: 1 << 20, MemTableBytes: 256 << 10}
	st, err := state.Open("state", o)
	must.NoError(t, err)
	must.NoError(t, errors.Join(st.Apply(slices.Clone(entries)), st.Flush(), st.Close()))
	st, err = state.Open("state", o)
	must.NoError(t, err)
	return st
}

// Whichever entry is lost, and wherever the state was flushed, the result is consistent and every
// missing send is reported.
func TestReplaySurvivesLossOfAnyEntry(t *testing.T) {
	history := recordHistory(t)
	for lost, entry := range history {
		fs := logWithout(t, history, lost)
		for flushed := range len(history) + 1 {
			st := stateWith(t, history[:flushed])
			needed := entry.Index >= st.Low()
			r, err := replayLog(st, fs, "wal")
			must.NoError(t, err)
			v, err := st.Verify()
			must.NoError(t, err)
			missing := sends - r.DroppedSends
			for _, n := range v.Deliveries {
				missing -= n
			}
			if len(v.Findings) > 0 || st.Pending() != v.Queued+v.Waiting ||
				missing != 0 && !(missing == 1 && needed && command.IsAccept(entry.Command)) ||
				needed && (len(r.Gaps) != 1 || r.Gaps[0].First != entry.Index) {
				t.Errorf("entry %d lost, %d flushed: %d sends missing, %d pending\n%+v\n%+v", entry.Index, flushed, missing, st.Pending(), r, v)
			}
			for _, a := range st.Directory().Accounts() {
				if st.Directory().DataKey(a) == nil {
					t.Errorf("entry %d lost, %d flushed: an encrypted account has no data key", entry.Index, flushed)
				}
			}
			must.NoError(t, st.Close())
		}
	}
}

func TestReplayDropsMessagesWhoseDataKeyIsLost(t *testing.T) {
	owner := account.Account{ID: 7, Secrets: []account.Secret{{Text: "whsec_eA=="}}}
	log := []state.Entry{
		{Command: command.AppendCreateAccount(nil, &owner, &account.Key{Account: owner.ID})},
		{Command: command.AppendPutDataKey(nil, owner.ID, []byte("wrapped"))},
		{Command: command.AppendMessage(nil, &command.Message{Account: owner.ID, ID: [16]byte{1}, Sealed: true})},
	}
	for lost, what := range []string{"account", "data key"} {
		st := stateWith(t, nil)
		if r, err := replayLog(st, logWithout(t, log, lost), "wal"); err != nil || r.DroppedSends != 1 {
			t.Errorf("without the %s: %+v, %v", what, r, err)
		}
		must.NoError(t, st.Close())
	}
}
