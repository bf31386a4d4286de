// Package oauth gets OAuth2 access tokens, and keeps them until they expire.
//
// Token requests are made by the transport, so they have the same SSRF protection, proxy and limits
// as an attempt. A token request runs in the goroutine of the attempt that needs the token. Other
// attempts with the same credential wait for that request, so a token server gets one request at a
// time.
//
// Package golang.org/x/oauth2 is not used. A token request also needs the transport's client
// certificates, and the cache needs rules that the library lacks. The library would be left with
// encoding a single form.
package oauth

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/transport"
)

const (
	maxCredentials = 16_384 // whose tokens are kept

	// retryAfter is how long a failure stands for further requests, and how long a new token stays
	// although the receiver refuses it too.
	retryAfter = 5 * time.Second

	// maxReplacements is how many refused tokens are replaced in a row. One more is for each retryAfter.
	// A receiver may refuse the token for some messages only, and token servers count their requests.
	maxReplacements = 5

	defaultLifetime = time.Hour // of a token without expires_in
	maxLifetime     = 24 * time.Hour
	maxRenewal      = time.Minute // a token is renewed this long, or a tenth of its time, before it expires
)

// A Source says how to get the tokens of one credential.
type Source struct {
	*credential.OAuth
	Request transport.Request // its fields for the guard, TLS and fairness

	// Save stores a new refresh token. If that fails, it is tried again with later requests.
	Save func(refreshToken string) error
}

// A Token is an access token.
type Token struct {
	Authorization string // the header's value

	renewAt, expiresAt time.Time
	keptUntil          time.Time // even if it is refused
}

// A Cache holds the tokens of one leader. It is safe for concurrent use.
type Cache struct {
	do func(*transport.Request, *transport.Result)

	mu      sync.Mutex
	entries simplelru.LRUCache[[16]byte, *entry] // by revision
}

// An entry is the state of one credential. Cache.mu guards all but client, which
// belongs to the goroutine that has set fetching.
type entry struct {
	token        *Token
	failure      *Error
	fetching     chan struct{} // closed when the request has ended; nil if there is none
	replacements *rate.Limiter

	client
}

// New returns a Cache whose requests do makes.
func New(do func(*transport.Request, *transport.Result)) *Cache {
	entries, _ := simplelru.NewLRU[[16]byte, *entry](maxCredentials, nil) // fails only for a size below 1
	return &Cache{do: do, entries: entries}
}

// Get returns a token. refused is nil, or a token that the receiver has refused; see [IsRefused]. Get
// returns that one again only if it has just replaced another refused one, or many of late.
func (c *Cache) Get(source *Source, refused *Token) (*Token, *Error) {
	for {
		c.mu.Lock()
		e, ok := c.entries.Get(source.Revision)
		if !ok {
			e = &entry{replacements: rate.NewLimiter(rate.Every(retryAfter), maxReplacements), client: client{refreshToken: source.RefreshToken}}
			c.entries.Add(source.Revision, e)
		}
		now, token, failure, fetching := time.Now(), e.token, e.failure, e.fetching
		hasExpired := token != nil && !now.Before(token.expiresAt)
		mayBeReplaced := token != nil && token == refused && !now.Before(token.keptUntil)
		if hasExpired || mayBeReplaced && e.replacements.AllowN(now, 1) {
			token, e.token = nil, nil
		}
		hasFailed := failure != nil && now.Sub(failure.at) < retryAfter
		fetches := fetching == nil && !hasFailed && (token == nil || !now.Before(token.renewAt))
		if fetches {
			e.fetching = make(chan struct{})
		}
		c.mu.Unlock()
		switch {
		case fetches:
			return c.fetch(e, source, token, refused != nil)
		case token != nil:
			return token, nil
		case fetching == nil:
			return nil, failure
		}
		<-fetching
	}
}

// fetch makes a token request. If that fails, it returns old, which may be nil.
func (c *Cache) fetch(e *entry, source *Source, old *Token, afterRefusal bool) (*Token, *Error) {
	token, failure := e.request(c.do, source)
	c.mu.Lock()
	defer c.mu.Unlock()
	close(e.fetching)
	e.fetching, e.failure = nil, failure
	if failure == nil {
		e.token = token
		if afterRefusal {
			token.keptUntil = time.Now().Add(retryAfter)
		}
		return token, nil
	}
	if failure.at = time.Now(); old != nil && failure.at.Before(old.expiresAt) {
		return old, nil
	}
	return nil, failure
}

// Accepted notes that a receiver has taken a token, so its next refusal gets a new one immediately.
func (c *Cache) Accepted(t *Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.keptUntil = time.Time{}
}
