package offline

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/wal"
)

// A logGap is a range of log entries that the state needs and that cannot be read.
type logGap struct {
	First uint64 `json:"first_index"`
	Last  uint64 `json:"last_index,omitzero"` // 0: the end of the log is unknown

	// The times of the nearest readable sends on both sides; zero if there is none.
	After  time.Time `json:"after,omitzero"`
	Before time.Time `json:"before,omitzero"`
}

// A replayResult reports the entries that replayLog applied and lost.
type replayResult struct {
	Entries      int64    `json:"saved_entries"`
	Gaps         []logGap `json:"lost"`
	DroppedSends int64    `json:"dropped_sends"` // readable, but their account or data key was in a gap
}

// batchBytes is about how much of the log is applied in one batch.
const batchBytes = 1 << 20

// replayLog applies the readable entries of the log in dir to a newly opened state. Afterwards the
// state needs no entry of that log. It is not flushed.
//
// Unlike a server's start, it continues after entries that cannot be read, and reports them. It
// delivers nothing, needs no encryption key and never writes to the log.
func replayLog(st *state.State, fs vfs.FS, dir string) (replayResult, error) {
	r := replayer{
		replayResult: replayResult{Gaps: []logGap{}},
		state:        st, stored: st.Applied(), next: st.Low(), dataKeys: make(map[account.ID]bool),
	}
	end, err := wal.ReadIntact(fs, dir, wal.Index(r.next), r.addEntry)
	if err != nil {
		return r.replayResult, err
	}
	if end.Unknown {
		r.Gaps = append(r.Gaps, logGap{First: r.next, After: r.lastSend})
	} else {
		r.skipTo(max(uint64(end.Next), r.stored+1))
	}
	if err := r.applyBatch(); err != nil {
		return r.replayResult, err
	}
	if len(r.Gaps) > 0 {
		if err := st.RepairRecords(); err != nil {
			return r.replayResult, err
		}
	}
	return r.replayResult, st.Settle()
}

type replayer struct {
	replayResult
	state    *state.State
	stored   uint64 // the last index that the state had applied when it was opened
	next     uint64 // the index that should follow
	rebuilt  bool   // the entries up to stored are done
	lastSend time.Time
	dataKeys map[account.ID]bool // seen in the log, and possibly not applied yet

	batch []state.Entry
	bytes int // size of batch
}

// skipTo records a gap if entries are missing before index.
func (r *replayer) skipTo(index uint64) {
	if index > r.next {
		r.Gaps = append(r.Gaps, logGap{First: r.next, Last: index - 1, After: r.lastSend})
	}
}

func (r *replayer) addEntry(e wal.Entry) error {
	index := uint64(e.Index)
	r.skipTo(index)
	r.next = index + 1
	r.Entries++
	err := engine.EachCommand(e, func(cmd []byte) error {
		if usable, err := r.examine(cmd); err != nil || !usable {
			return err
		}
		entry := state.Entry{Index: index, Command: bytes.Clone(cmd)}
		if index <= r.stored {
			return r.state.Rebuild(entry)
		}
		r.batch = append(r.batch, entry)
		r.bytes += len(cmd)
		return nil
	})
	if err != nil {
		return fmt.Errorf("log entry %d: %w", index, err)
	}
	if r.bytes < batchBytes {
		return nil
	}
	return r.applyBatch()
}

func (r *replayer) applyBatch() error {
	if !r.rebuilt && len(r.Gaps) > 0 && r.Gaps[0].First <= r.stored {
		if err := r.state.GiveUp(); err != nil {
			return err
		}
	}
	r.rebuilt = true
	if err := r.state.Apply(r.batch); err != nil {
		return err
	}
	for _, e := range r.batch {
		isSend := command.IsAccept(e.Command) || command.IsMessage(e.Command)
		if e.Ignored && isSend && len(r.Gaps) > 0 && e.Index > r.Gaps[0].First {
			r.DroppedSends++
		}
	}
	r.batch, r.bytes = r.batch[:0], 0
	return nil
}

// examine notes the times of sends and reports whether a command can be applied. A command
// that is encrypted with a lost data key cannot: a server would stop when it reads the result.
func (r *replayer) examine(cmd []byte) (usable bool, err error) {
	kind, fields, err := command.Parse(cmd)
	if err != nil {
		return false, err
	}
	switch kind {
	case command.KindPutDataKey:
		a, _, err := command.ReadPutDataKey(&fields)
		r.dataKeys[a] = true
		return true, err
	case command.KindCreateAccount:
		a, _, err := command.ReadCreateAccount(&fields)
		return r.secretsReadable(&a), err
	case command.KindPutAccount:
		a, err := command.ReadPutAccount(&fields)
		return r.secretsReadable(&a), err
	case command.KindAccept:
		accept, err := command.ReadAccept(&fields)
		if err != nil {
			return false, err
		}
		return r.examineSend(&delivery.Row{Record: accept.Record})
	case command.KindAttempt: // its source may be older than the data key
		first, second, err := command.ReadCallbacks(cmd)
		if callback := cmp.Or(first, second); callback != nil && err == nil {
			return r.examineSend(&delivery.Row{Record: callback.Record})
		}
		return true, err
	case command.KindMessage:
		m, err := command.ReadMessage(&fields)
		return err == nil && r.noteSend(m.Account, m.ID, m.Sealed), err
	case command.KindUseProtocol:
		_, _, err := command.ReadUseProtocol(&fields)
		return true, err
	case command.KindRedeliver:
		c, err := command.ReadRedeliver(&fields)
		if err != nil || len(c.Records) == 0 {
			return true, err
		}
		var rec delivery.Record
		err = (&delivery.Row{Record: c.Records[0]}).DecodeRecord(&rec)
		return !rec.Sealed || !r.dataKeyLost(c.Step.Account), err
	case command.KindResend:
		c, err := command.ReadResend(&fields)
		if err != nil || len(c.Records) == 0 {
			return false, err
		}
		return r.examineSend(&delivery.Row{Record: c.Records[0]}) // all are sealed, or none
	}
	return true, nil
}

func (r *replayer) examineSend(row *delivery.Row) (usable bool, err error) {
	var rec delivery.Record
	if err := row.DecodeRecord(&rec); err != nil {
		return false, err
	}
	return r.noteSend(account.ID(rec.Account), rec.ID, rec.Sealed), nil
}

// noteSend notes the time of a send or a message, and reports whether it can be decrypted.
func (r *replayer) noteSend(a account.ID, id delivery.ID, sealed bool) (usable bool) {
	r.lastSend = id.Time().UTC()
	for i := len(r.Gaps) - 1; i >= 0 && r.Gaps[i].Before.IsZero(); i-- {
		r.Gaps[i].Before = r.lastSend
	}
	if sealed && r.dataKeyLost(a) {
		r.DroppedSends++
		return false
	}
	return true
}

func (r *replayer) secretsReadable(a *account.Account) bool {
	sealed := slices.ContainsFunc(a.Secrets, func(s account.Secret) bool { return seal.IsSealedText(s.Text) })
	return !sealed || !r.dataKeyLost(a.ID)
}

func (r *replayer) dataKeyLost(a account.ID) bool {
	return len(r.Gaps) > 0 && !r.dataKeys[a] && r.state.Directory().DataKey(a) == nil
}
