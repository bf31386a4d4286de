package shipping

import (
	"bytes"
	"errors"
	"unsafe"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/engine/state"
)

// A blanker overwrites the content in commands that the state has dropped since it applied them.
//
// It changes only bytes that the applier does not interpret, and no length. A replay of the commands
// up to the erasure therefore gives the same state as before. The alternative is a full backup after
// each early erasure, and some applications expunge every message when it has arrived.
type blanker struct {
	state     *state.State
	hasErased bool // the state has dropped content of deliveries since the first command
	changed   bool
}

// blankErased overwrites the erased content in applied commands, which follow the entry after. It
// returns the index of the first changed entry, or 0.
func blankErased(st *state.State, after uint64, commands []byte) (first uint64, _ error) {
	b := blanker{state: st, hasErased: st.Erased() > after}
	err := lineage.EachCommand(commands, func(index uint64, cmd []byte) error {
		err := b.command(cmd)
		if b.changed && first == 0 {
			first = index
		}
		return err
	})
	return first, err
}

func (b *blanker) blank(parts ...[]byte) {
	for _, p := range parts {
		b.changed = b.changed || len(p) > 0
		clear(p)
	}
}

func (b *blanker) command(cmd []byte) error {
	changes, err := recordsIn(cmd)
	for i := 0; i < len(changes) && err == nil; i++ {
		err = b.records(&changes[i])
	}
	if err != nil || !b.hasErased {
		return err
	}
	switch kind, r, _ := command.Parse(cmd); kind { // it is valid, because it was applied
	case command.KindAccept:
		c, _ := command.ReadAccept(&r)
		return b.delivery(c.Record, c.Body)
	case command.KindMessage:
		m, _ := command.ReadMessage(&r)
		_, _, err := b.state.History().Payload(m.Account, m.ID, 0)
		if errors.Is(err, fanout.ErrPayloadGone) {
			b.blank(m.Payload)
			return nil
		}
		return err
	case command.KindAttempt:
		c, _ := command.ReadAttempt(&r)
		return errors.Join(b.attempt(&c), b.callbacks(cmd))
	case command.KindMessageAttempt:
		c, _ := command.ReadMessageAttempt(&r)
		return b.attempt(&c)
	case command.KindAmend:
		c, _ := command.ReadAmend(&r)
		for _, m := range c.Amendments {
			if len(m.Record) > 0 {
				err = errors.Join(err, b.delivery(m.Record, nil))
			}
		}
	}
	return err
}

// recordsIn returns the changes to records in a command, which alias it.
func recordsIn(cmd []byte) ([]command.Records, error) {
	changes, err := command.ReadAttached(cmd)
	if kind, r, _ := command.Parse(cmd); err == nil && kind == command.KindRecords {
		c, err := command.ReadRecords(&r)
		return append(changes, c), err
	}
	return changes, err
}

// isErasable reports whether a record has content that its deletion or replacement erases.
func isErasable(key, value []byte) bool {
	switch record.Prefix(key[0]) {
	case record.Credentials.Prefix, record.ScheduledSends.Prefix, record.ScheduledBodies.Prefix, record.Refusals.Prefix:
		return true
	case record.Endpoint.Prefix:
		ep, err := record.Endpoint.Decode(value, nil)
		h := &ep.Handling
		return err == nil && (h.Script != nil || h.Credential.OAuth != nil || h.Credential.TLS != nil)
	}
	return false
}

func (b *blanker) records(c *command.Records) error {
	dir := b.state.Directory()
	exists := c.Account == command.ServerAccount || dir.Has(c.Account)
	if !exists && dir.IsDeleted(c.Account) {
		return nil // the state still has its records, but does not show them
	}
	for _, change := range c.Changes {
		if change.Op != command.PutRecord || exists && !isErasable(change.Key, change.Value) {
			continue
		}
		stored, err := b.state.Records().Get(c.Account, change.Key)
		if err != nil {
			return err
		}
		if !bytes.Equal(stored, change.Value) {
			b.blank(change.Value)
		}
	}
	return nil
}

// delivery blanks the body of a send, and its headers and metadata if the whole delivery is gone.
func (b *blanker) delivery(encoded, body []byte) error {
	var rec delivery.Record
	if err := (&delivery.Row{Record: encoded}).DecodeRecord(&rec); err != nil {
		return err
	}
	for range 2 { // a delivery that moves between the two reads seems to lack its body
		found, err := b.state.Find(account.ID(rec.Account), rec.ID)
		if errors.Is(err, state.ErrNotFound) {
			b.blank(body, rec.SealedHeaders, rec.Metadata)
			b.headers(rec.Headers)
			for _, c := range []*delivery.Callback{rec.Callback, rec.FailureCallback} {
				if c != nil {
					b.headers(c.Headers)
				}
			}
			return nil
		}
		if err != nil || len(body) == 0 || !found.Status.Final() {
			return err
		}
		if _, err := b.state.Body(&found); !errors.Is(err, state.ErrNotFound) {
			return err
		}
	}
	b.blank(body)
	return nil
}

// headers blanks the values of decoded headers, which alias the command.
func (b *blanker) headers(headers []delivery.Header) {
	for _, h := range headers {
		b.blank(unsafe.Slice(unsafe.StringData(h.Value), len(h.Value)))
	}
}

func (b *blanker) callbacks(cmd []byte) error {
	first, second, err := command.ReadCallbacks(cmd)
	for _, c := range []*command.Accept{first, second} {
		if c != nil && err == nil {
			err = b.delivery(c.Record, c.Body)
		}
	}
	return err
}

// attempt blanks a response, and the request of a transformation.
func (b *blanker) attempt(c *command.Attempt) error {
	r := wire.NewReader(c.Record)
	at := delivery.ReadAttempt(&r)
	if len(at.ResponseBody)+len(at.ResponseHeaders)+len(c.Response)+len(c.Request) == 0 {
		return nil
	}
	found, err := b.state.Find(c.Account, c.ID)
	if errors.Is(err, state.ErrNotFound) {
		// The history keeps the attempts of a message for longer than their delivery.
		if dir := b.state.Directory(); c.URL == "" || !dir.Has(c.Account) && !dir.IsDeleted(c.Account) {
			b.blank(at.ResponseBody, at.ResponseHeaders, c.Response, c.Request)
		}
		return nil
	}
	var rec delivery.Record
	if err == nil {
		err = found.Row.DecodeRecord(&rec)
	}
	if err != nil || !rec.OfMessage() {
		return err
	}
	m, err := b.state.History().Message(c.Account, rec.Message.ID)
	if m.Expunged {
		b.blank(at.ResponseBody, at.ResponseHeaders, c.Response, c.Request)
	} else if err == nil {
		var stored state.StoredAttempt
		id, _ := fanout.AttemptID(c.ID, &at).Short()
		if stored, err = b.state.History().Attempt(c.Account, m.ID, id, false); stored.Expunged {
			b.blank(at.ResponseBody, at.ResponseHeaders, c.Response)
		}
	}
	if errors.Is(err, fanout.ErrNotFound) {
		return nil
	}
	return err
}
