package source

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/search"
)

// storedRefusals keeps the refused messages of a stream in the engine, whole: a work queue deletes a
// message when it is acknowledged. It implements refusals.
type storedRefusals struct{ in *intake }

// idOf returns the beginning of the ids with a position. They sort by it.
func (s storedRefusals) idOf(position uint64) string {
	return fmt.Sprintf("%s/%020d/", s.in.source, position)
}

// record stores a refused message.
func (s storedRefusals) record(ctx context.Context, it *item, data []byte) error {
	c, id := &s.in.call, s.idOf(it.position)+strconv.FormatInt(it.storedAt.UnixNano(), 10)
	_, _, err := c.Engine.SourceRefusals().Update(ctx, c.Account, id, true, func(r *engine.SourceRefusal, now time.Time) error {
		*r = engine.SourceRefusal{ID: id, Position: it.position, CreatedAt: now.Add(-it.age), Key: it.key, App: it.app, Error: it.reason, Data: data}
		return nil
	})
	return err
}

// after iterates over the refusals after a position. It ends with an error.
func (s storedRefusals) after(position uint64) iter.Seq2[*engine.SourceRefusal, error] {
	return func(yield func(*engine.SourceRefusal, error) bool) {
		c := &s.in.call
		for cursor := (fanout.Cursor[string]{From: s.idOf(position + 1), Limit: 16}); ; {
			page, err := c.Engine.SourceRefusals().List(c.Account, cursor, nil)
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range page.Items {
				r := &page.Items[i]
				cursor.From = r.ID
				if !strings.HasPrefix(r.ID, s.in.source+"/") || !yield(r, nil) {
					return
				}
			}
			if page.Done {
				return
			}
		}
	}
}

// each calls fn with every refusal until it fails, and returns the number of its successes.
func (s storedRefusals) each(fn func(*engine.SourceRefusal) error) (n int64, _ error) {
	for r, err := range s.after(0) {
		if err == nil {
			err = fn(r)
		}
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

func (s storedRefusals) count() (int64, error) {
	return s.each(func(*engine.SourceRefusal) error { return nil })
}

func (s storedRefusals) list(_ context.Context, after uint64, limit int) (list []Refusal, _ error) {
	for r, err := range s.after(after) {
		if err != nil || len(list) == limit {
			return list, err
		}
		// The strings alias a value that has the whole message.
		list = append(list, Refusal{r.Position, strings.Clone(r.Key), strings.Clone(r.App), strings.Clone(r.Error), len(r.Data), r.CreatedAt})
	}
	return list, nil
}

func (s storedRefusals) scan(ctx context.Context, _ search.Terms, waiting int64, visit func(*item) bool) (unread string, _ error) {
	_, err := s.each(func(r *engine.SourceRefusal) error {
		it := readEnvelope(r.Data, r.Key)
		it.position, it.key, it.app, it.reason, it.storedAt = r.Position, r.Key, r.App, r.Error, r.CreatedAt
		visit(&it)
		return ctx.Err()
	})
	if waiting > 0 {
		unread = "the messages that wait in its stream"
	}
	return unread, err
}

func (s storedRefusals) delete(ctx context.Context, r *engine.SourceRefusal) error {
	return s.in.call.Engine.SourceRefusals().Delete(ctx, s.in.call.Account, r.ID)
}

// retry stores no receipts. After a crash before the deletion, the key finds the duplicate.
func (s storedRefusals) retry(ctx context.Context) (int64, error) {
	return s.each(func(r *engine.SourceRefusal) error {
		batch := []item{readEnvelope(r.Data, r.Key)}
		switch _, err := s.in.accept(ctx, batch); {
		case err != nil:
			return err
		case batch[0].outcome == accepted:
			return s.delete(ctx, r)
		case batch[0].outcome == left:
			return errors.New("not all were tried: " + batch[0].reason)
		case batch[0].reason == r.Error:
			return nil
		}
		_, _, err := s.in.call.Engine.SourceRefusals().Update(ctx, s.in.call.Account, r.ID, false, func(r *engine.SourceRefusal, _ time.Time) error {
			r.Error = batch[0].reason
			return nil
		})
		return err
	})
}

func (s storedRefusals) purge(ctx context.Context) (int64, error) {
	return s.each(func(r *engine.SourceRefusal) error { return s.delete(ctx, r) })
}
