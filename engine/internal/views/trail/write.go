package trail

import (
	"cmp"
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// A write holds the records that store one change.
type write struct {
	service    *Service
	entry      *audit.Entry
	own, index command.Records
	locked     bool // the application's lock is held
	merged     bool
}

// ownerOf returns the account whose record an entry is.
func ownerOf(e *audit.Entry) account.ID { return cmp.Or(account.ID(e.Account), command.ServerAccount) }

// prepare gives e an id unless it has one, and returns its records. The caller must call finish.
func (s *Service) prepare(e *audit.Entry) *write {
	w := &write{service: s, entry: e, locked: isLimited(e)}
	if w.locked {
		_ = s.apps.Lock(context.Background(), appKey{e.Account, e.App}) // fails only with its context
	}
	if e.ID == (audit.ID{}) {
		e.ID = s.opts.NewID()
	}
	e.Count, e.First = 1, e.ID.Time()
	// A damaged record must not refuse the change, which then gets an entry of its own.
	w.reset()
	if !w.locked || s.core.Read(func(st *state.State) error { return w.putLimited(st.Records()) }) != nil {
		w.reset()
		w.put(e, nil)
	}
	return w
}

func (w *write) reset() {
	w.own, w.index = command.Records{Account: ownerOf(w.entry)}, command.Records{Account: command.ServerAccount}
	w.merged = false
}

// put adds an entry. Unless mergeKey is nil, later changes are merged into it under that key.
func (w *write) put(e *audit.Entry, mergeKey []byte) {
	w.own.Put(record.AuditEntry.AuditKey(e.ID), record.EncodeAuditEntry(e))
	w.index.Put((&record.AuditPlace{ID: e.ID, Owner: w.own.Account, MergeKey: mergeKey}).Encode())
	if mergeKey != nil {
		w.own.Put(mergeKey, e.ID[:])
	}
}

// finish receives the result of the command that has the records.
func (w *write) finish(r core.Result) {
	s, e := w.service, w.entry
	if w.locked {
		s.apps.Unlock(appKey{e.Account, e.App})
	}
	switch {
	case r.Err != nil || r.Ignored:
	case !w.merged:
		s.stored.Inc()
	default:
		s.merged.Inc()
		if e.Changes.Has("url") { // enough further hosts would displace it from the entry
			s.log("a change of an endpoint's URL was merged in the audit trail", e)
		}
	}
}
