package trail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// A customer can repeat changes without end, and the trail must not refuse them. So an application
// has a daily allowance of entries for each class of change. Beyond it, one entry counts the changes
// of each action, and moves to the time of the latest.
//
// Each endpoint has its own such entries, so no flood hides how an existing endpoint came to be what
// it is. When a customer deletes it beyond the allowance, they are merged into the application's.

// DailyAllowance is the number of entries that an application gets in one class on one day.
const DailyAllowance = 25

// isLimited reports whether a customer can cause the entry. The company's site issues a token for
// each visit, and the server disables an endpoint that the customer can enable again.
func isLimited(e *audit.Entry) bool {
	return e.Actor.Type == audit.PortalToken || e.Action == audit.PortalTokenIssued ||
		e.Actor.Type == audit.Server && e.Action == audit.EndpointUpdated
}

// The classes of change. Harmless ones must not use up the allowance of the others.
const (
	classRouting = 'r' // where messages go, and with which credentials
	classToken   = 't'
	classOther   = 'o'
)

func classOf(e *audit.Entry) byte {
	switch e.Action {
	case audit.PortalTokenIssued:
		return classToken
	case audit.EndpointCreated, audit.EndpointDeleted, audit.EndpointSecretRotated:
		return classRouting
	}
	if e.Changes.Has("url", "headers", "event_types", "channels") {
		return classRouting
	}
	return classOther
}

// allowancesOf returns the start of the keys of a day's allowances.
func allowancesOf(day time.Time) []byte {
	return binary.BigEndian.AppendUint32(record.AuditAllowance.Key(), uint32(day.Unix()/(24*60*60)))
}

// mergePrefix returns the start of the keys under which an endpoint's changes are merged, or
// without an endpoint the application's other changes.
func mergePrefix(app, endpoint string) []byte {
	return record.AuditMerge.Named(app + "/" + endpoint + "/")
}

// mergeKey returns the key under which e is merged. Different API keys stay apart, but tokens do
// not, because their number has no bound.
func mergeKey(e *audit.Entry, endpoint string) []byte {
	rest := string(e.Action) + "/" + string(e.Actor.Type)
	if e.Actor.Type == audit.APIKey {
		rest += "/" + e.Actor.ID
	}
	return append(mergePrefix(e.App, endpoint), rest...)
}

// putLimited adds the entry within its application's allowance, and merges it otherwise.
func (w *write) putLimited(records state.Records) error {
	e, used := w.entry, uint64(0)
	key := append(append(allowancesOf(e.ID.Time()), classOf(e)), e.App...)
	value, err := records.Get(w.own.Account, key)
	if value != nil {
		used, err = record.DecodeNumber(value)
	}
	switch {
	case err != nil:
		return err
	case used < DailyAllowance:
		w.own.Put(key, record.EncodeNumber(used+1))
		w.put(e, nil)
		return nil
	}
	w.merged = true
	switch e.Action {
	case audit.EndpointCreated, audit.EndpointUpdated, audit.EndpointSecretRotated:
		return w.merge(records, *e, e.Object.ID)
	case audit.EndpointDeleted:
		err = w.mergeEndpoint(records)
	}
	return errors.Join(err, w.merge(records, *e, ""))
}

// merge combines e with the entry that counts such changes of an endpoint, or of the application.
func (w *write) merge(records state.Records, e audit.Entry, endpoint string) error {
	key := mergeKey(&e, endpoint)
	other, found, err := w.take(records, key)
	if found {
		if endpoint == "" && other.Object != e.Object {
			e.Object = audit.Object{Type: audit.AppUpdated.Subject(), ID: e.App}
			other.Object = e.Object
		}
		if bytes.Compare(other.ID[:], e.ID[:]) > 0 {
			e, other = other, e
		}
		e.Count, e.Changes = e.Count+other.Count, e.Changes.After(other.Changes)
		if other.First.Before(e.First) {
			e.First = other.First
		}
	}
	w.put(&e, key)
	return err
}

// mergeEndpoint merges the entries of the endpoint that is being deleted into its application's.
func (w *write) mergeEndpoint(records state.Records) error {
	lower := mergePrefix(w.entry.App, w.entry.Object.ID)
	return records.Scan(w.own.Account, lower, append(slices.Clip(lower), 0xff), false, func(key, _ []byte) (bool, error) {
		e, found, err := w.take(records, bytes.Clone(key))
		if found {
			err = w.merge(records, e, "")
		}
		return true, err
	})
}

// take returns the entry that is merged under a key, and adds the deletion of both.
func (w *write) take(records state.Records, key []byte) (e audit.Entry, found bool, err error) {
	value, err := records.Get(w.own.Account, key)
	if value == nil {
		return e, false, err
	}
	id, err := record.DecodeAuditID(value)
	if err != nil {
		return e, false, err
	}
	w.own.Delete(key)
	w.own.Delete(record.AuditEntry.AuditKey(id))
	w.index.Delete(record.AuditIndex.AuditKey(id))
	return read(records, w.own.Account, id)
}
