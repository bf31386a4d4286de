package sendreq

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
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
