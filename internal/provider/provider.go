// Package provider verifies the webhooks of other services, and signs them again in the same format.
//
// A [Provider] describes one such service as data, like a row of a table. [Provider.Receive] verifies
// an incoming request, and accepts or refuses it. [Provider.Sign] creates the signature headers for
// forwarding the request, so that the provider's own library accepts the forwarded request. The package
// has no state, no I/O and no clock, and its values are safe for concurrent use.
package provider

// A Provider describes the webhooks of one service.
type Provider struct {
	Name    string // such as "stripe"; it is stored
	Title   string // such as "Stripe"
	Aliases []string
	Rules

	SecretName string // what the provider calls the secret, such as "signing secret"; empty if it has none
	Setup      string // a sentence: where to enter the URL, and where to find the secret
	Caveat     string // a sentence, if a handler cannot stay as it is: what it must verify instead

	// ResponseUse is a clause for a provider whose ordinary requests may need the handler's response.
	ResponseUse string

	// secretPrefix begins every secret of a provider that shows its secret only once the inbox's URL exists.
	// People then begin with a placeholder, which is stored and never used.
	secretPrefix string

	NeedsVerifyToken bool // its handshake has a token of its own
	Retries          bool // it repeats a request that was refused
	retriesOnly5xx   bool // but none that got a 4xx
	MaxBodyBytes     int  // the largest that it sends, or 0 if that is unknown or small

	// These are the ways in which a service differs from what Rules can say. Each is optional.
	otherPrefix [2]string // headers begin with the second text in place of the first, if Header is absent
	timeField   string    // the body's field with the time in milliseconds
	newestLast  bool      // its library reads only the last of several signatures
	alsoHeaders []string  // the signature headers that signAlso sets

	parseSecret func(text string) (string, error)
	signedURL   func(url string) string                   // replaces {url}
	signedBody  func(r *request) ([]byte, *Refusal)       // replaces {body}
	handshake   func(r *request, secret string) *Response // nil for an event; r is verified
	eventType   func(r *request) string                   // replaces EventType
	awaits      func(r *request) string                   // see Result.Awaits
	signAlso    func(r *request, secret string, set func(name, value string))
}

// LargestBodyBytes is the largest MaxBodyBytes of a provider. It leaves space in a log entry of 32 MiB.
const LargestBodyBytes = 25 << 20

// The names that are no service.
const (
	NameCustom = "custom"
	NameNone   = "none" // no check
)

// The values of Rules.Check. A custom provider cannot have the last two, whose secret is a public key.
const (
	checkHMAC    = "hmac"
	checkToken   = "token"
	checkBasic   = "basic"
	checkNone    = "none"
	checkECDSA   = "ecdsa"
	checkEd25519 = "ed25519"
)

var byName = func() map[string]*Provider {
	m := map[string]*Provider{}
	for _, p := range All {
		m[p.Name] = p
		for _, alias := range p.Aliases {
			m[alias] = p
		}
	}
	return m
}()

// Find returns the provider with a name or an alias, or nil.
func Find(name string) *Provider { return byName[name] }

// IsStandard reports whether the provider signs as Standard Webhooks. Its secrets then belong into the
// sender's own signature headers, and Sign adds nothing.
func (p *Provider) IsStandard() bool { return p.Header == standardHeader }

// RetriesAfter reports whether the provider repeats a request that got a status.
func (p *Provider) RetriesAfter(status int) bool {
	return p.Retries && (status >= 500 || !p.retriesOnly5xx)
}

// IsSignedAgain reports whether a handler gets requests that are signed with the inbox's secret.
func (p *Provider) IsSignedAgain() bool { return p.Check != checkNone && !p.hasPrivateKey() }

// AcceptsOldSecret reports whether a handler with the previous secret still accepts the requests that are signed
// during a grace period. It does if the header lists a signature for each secret, and its library reads them all.
func (p *Provider) AcceptsOldSecret() bool { return p.Separator != "" && !p.newestLast }

func (p *Provider) hasPrivateKey() bool { return p.Check == checkECDSA || p.Check == checkEd25519 }

// A Header is a header of a request.
type Header struct{ Name, Value string }
