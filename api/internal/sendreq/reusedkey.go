package sendreq

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// A reused idempotency key is noticed within these bounds.
const (
	recentKeyCount = 25_000
	recentKeyAge   = 24 * time.Hour
)

// recentKeys remembers the body that each recent idempotency key was sent with. The engine cannot find
// that out: it stores one hash of key, target, method and body together.
type recentKeys struct {
	mu           sync.Mutex
	newer, older map[uint64]keyUse // by the hash of a keyScope; each has at most recentKeyCount
}

// A keyScope is what duplicates have in common, apart from the body.
type keyScope struct {
	account             engine.AccountID
	key, target, method string
}

type keyUse struct {
	bodyHash  uint64
	unixMilli int64
}

var keySeed = maphash.MakeSeed()

// swap records a use, and returns the previous use.
func (k *recentKeys) swap(scope uint64, use keyUse) (previous keyUse, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if previous, found = k.newer[scope]; !found {
		previous, found = k.older[scope]
	}
	if len(k.newer) == recentKeyCount {
		k.newer, k.older = k.older, k.newer
		clear(k.newer)
	}
	if k.newer == nil {
		k.newer = map[uint64]keyUse{}
	}
	k.newer[scope] = use
	return previous, found
}

// WarnOfReusedKey records an accepted send. It warns if the send would be a duplicate of a recent send,
// except that the two bodies differ.
func (p *Parser) WarnOfReusedKey(account engine.AccountID, s *engine.Send, receipt engine.Receipt, w *jsondec.Warnings) {
	if s.IdempotencyKey == "" || receipt.Duplicate {
		return
	}
	scope := maphash.Comparable(keySeed, keyScope{account, s.IdempotencyKey, s.Target.URL, s.Method})
	use := keyUse{maphash.Bytes(keySeed, s.Body), receipt.CreatedAt.UnixMilli()}
	previous, found := p.recentKeys.swap(scope, use)
	if found && previous.bodyHash != use.bodyHash && use.unixMilli-previous.unixMilli < recentKeyAge.Milliseconds() {
		w.Warn("the same idempotency_key with another body made a second delivery: a repeat must have the same body, byte for byte")
	}
}

// CheckOriginal returns a 409 if a send is the duplicate of a delivery that will not be delivered.
func (p *Parser) CheckOriginal(account engine.AccountID, receipt engine.Receipt) error {
	if !receipt.Duplicate {
		return nil
	}
	d, err := p.Engine.Delivery(context.Background(), account, receipt.ID, engine.ReadOptions{})
	if err != nil || !d.Status.Final() || d.Status == engine.StatusDelivered || slices.ContainsFunc(d.Attempts, engine.Attempt.Succeeded) {
		return nil // an error must not fail a send that is accepted
	}
	end := "has failed"
	if d.Status == engine.StatusCanceled {
		end = "was canceled"
	}
	return &problem.Problem{
		Status:  fasthttp.StatusConflict,
		Message: "nothing will be sent",
		Detail:  "this is a duplicate of " + receipt.ID.String() + ", which " + end + "; send it with a new key, or replay that delivery",
		Fields:  originalJSON{receipt.ID.String()},
	}
}

// ReportDropped is CheckOriginal for a sender that cannot be refused. It counts and logs the loss.
func (p *Parser) ReportDropped(account engine.AccountID, receipt engine.Receipt) error {
	err := p.CheckOriginal(account, receipt)
	if err != nil {
		p.Engine.NoteDroppedDuplicate(account, receipt.ID)
	}
	return err
}

// originalJSON has no queue_id, by which a program may recognize an accepted item of a batch.
type originalJSON struct {
	ID string `json:"duplicate_of" schema:"pattern: $DeliveryID"` // Id of the first delivery
}
