package record

import (
	"bytes"

	"github.com/harepost/harepost/engine/command"
)

// A Repairer makes an account's records consistent after log entries were lost. Call Prune with
// every record in key order, and then Reindex. Apply each call's changes before the next call.
// Malformed values are left for Check to report.
type Repairer struct {
	Changes    command.Records
	Get        func(key []byte) []byte // as for Check
	HasDataKey bool
}

// Prune deletes a record that depends on a lost record or data key. It also deletes all rates.
func (r *Repairer) Prune(key, value []byte) {
	useless := false
	switch Kind(key[0]) {
	case Endpoint, DeletedEndpoint:
		ep, private, err := DecodeEndpoint(value)
		useless = err == nil && (private.Sealed && !r.HasDataKey || !HasApp(ep.App, r.Get))
	case Response, TokenSecret:
		_, private, err := DecodeBlob(value)
		useless = err == nil && private.Sealed && !r.HasDataKey
	case AppUID, EndpointApp: // both sort after the records that they name
		useless = Check(key, value, r.Get) != nil
	case Rate:
		useless = true
	}
	if useless {
		r.Changes.Delete(key)
	}
}

// Reindex restores the indexes and the rate of a record. If two records claim one uid or id, the
// index names the later claim, and the entry that ended the earlier claim was lost.
func (r *Repairer) Reindex(key, value []byte) {
	switch Kind(key[0]) {
	case App:
		if app, err := DecodeApp(value); err == nil && app.UID != "" && !r.claim(AppUID.Named(app.UID), app.ID[:]) {
			app.UID = ""
			r.Changes.Put(key, EncodeApp(&app))
		}
	case Endpoint:
		ep, _, err := DecodeEndpoint(value)
		if err != nil {
			return
		}
		if !r.claim(EndpointApp.Key(ep.ID), ep.App[:]) {
			r.Changes.Delete(key)
		} else if ep.Rate > 0 {
			r.Changes.Put(RateKey(ep.ID), EncodeNumber(uint64(ep.Rate)))
		}
	}
}

// claim sets an index entry if it is missing, and reports whether the entry has the value.
func (r *Repairer) claim(key, value []byte) bool {
	stored := r.Get(key)
	if stored == nil {
		r.Changes.Put(key, value)
	}
	return stored == nil || bytes.Equal(stored, value)
}
