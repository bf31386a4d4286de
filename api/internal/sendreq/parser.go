package sendreq

import (
	"cmp"
	"sync"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/targeturl"
)

// A Parser holds the limits and rules for sends. It is safe for concurrent use.
type Parser struct {
	// The limits are documented at api.Options.
	Headers             int
	HeadersBytes        int
	MetadataBytes       int
	IdempotencyKeyChars int
	Labels              int
	LabelChars          int
	Warnings            int
	MaxDelay            time.Duration
	MaxTimeout          time.Duration // 0: each API has its own

	Targets        targeturl.Rules
	TrustedTargets targeturl.Rules // for trusted accounts
	Engine         *engine.Engine  // looks up accounts; if nil, none is trusted or has a default policy

	DeliveryMembers []string // what the API shows of a delivery; a send that is its copy may have them

	recentKeys recentKeys
}

// DefaultTimeoutLimit is the longest timeout under /v1, unless the operator sets another.
const DefaultTimeoutLimit = 30 * time.Second

// TimeoutLimit returns the longest timeout of an attempt under /v1. Programs rely on a larger value
// being clamped to 30 s, so only the operator raises that.
func (p *Parser) TimeoutLimit() time.Duration { return cmp.Or(p.MaxTimeout, DefaultTimeoutLimit) }

// JobTimeoutLimit returns the longest timeout of a schedule, and of any send under /v2.
func (p *Parser) JobTimeoutLimit() time.Duration { return cmp.Or(p.MaxTimeout, 15*time.Minute) }

var requestPool = sync.Pool{New: func() any { return new(Request) }}

// Acquire returns a pooled Request for decoding body. The caller must Release it.
func (p *Parser) Acquire(account engine.AccountID, body []byte) *Request {
	r := requestPool.Get().(*Request)
	r.parser, r.account, r.Warnings.Limit, r.known = p, account, p.Warnings, sendPaths
	r.Decoder.Reset(body)
	return r
}
