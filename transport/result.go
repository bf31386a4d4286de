package transport

import (
	"net/netip"
	"time"
)

// Outcome classifies the result of an attempt.
type Outcome uint8

const (
	// Failed may be tried again.
	Failed Outcome = iota
	// Delivered is final: a 2xx, whose stream has ended properly if it has one.
	Delivered
	// Rejected is final: the target refused the delivery, or its address is blocked.
	Rejected
)

// String returns the word the API uses.
func (o Outcome) String() string {
	switch o {
	case Delivered:
		return "delivered"
	case Rejected:
		return "rejected"
	}
	return "failed"
}

// Code names the reason why an attempt did not deliver; stable, part of the API.
type Code string

// The codes of this package. A delivery can also end as expired or canceled;
// those never reach a transport.
const (
	CodeTimeout           Code = "timeout"
	CodeConnectionRefused Code = "connection_refused"
	CodeConnectionReset   Code = "connection_reset"
	CodeDNSFailure        Code = "dns_failure"
	CodeTLSFailure        Code = "tls_failure"
	CodeAddressBlocked    Code = "address_blocked"
	CodeInvalidResponse   Code = "invalid_response"
	CodeHTTPStatus        Code = "http_status"
)

// Timing holds the duration of each phase of an attempt. Skipped phases are zero. A reused
// connection has only FirstByte, and DNS if the host had to be resolved again.
type Timing struct {
	DNS, Connect, TLS time.Duration
	// FirstByte is the time from writing the request to the first byte of the response.
	FirstByte time.Duration
	Reused    bool // the connection had served an attempt before
	Resumed   bool // a new connection resumed an earlier TLS session

	// Resent is true if the request was lost with its connection, and the attempt started over on a
	// new one. The rest of the Result, except Started and Latency, describes that second try.
	Resent bool
}

// Result is how an attempt ended.
type Result struct {
	Outcome Outcome
	Status  int    // final HTTP status; 0 if there was no response, or its stream was cut off
	Code    Code   // "" when delivered
	Local   bool   // the failure has a local cause, such as running out of sockets
	Detail  string // human-readable; contains no peer data except names from a refused certificate and a proxy's reason

	Failure Failure // only if Outcome is Failed

	// TimedOut is true if Request.Timeout or StreamTimeout has ended the attempt. Other limits give
	// CodeTimeout too.
	TimedOut bool

	// StreamBroken is true if the receiver has begun a 2xx, whose stream has not ended properly.
	StreamBroken bool

	// Connected is true if a connection was established. Otherwise a failure concerns the host
	// rather than the URL.
	Connected bool

	// Postponed is true if the failure is Local and need not count as an attempt. Either there is an
	// Outage, or too many TLS handshakes wait for the CPU, see Request.MaxHandshakesWaiting. Nothing
	// was sent unless Connected is true.
	Postponed bool
	Outage    Outage

	Started  time.Time     // later than the call of Do by the time that handshakes waited for the CPU
	Latency  time.Duration // to the end of the response head, or to the failure
	Timing   Timing
	RemoteIP netip.Addr // connected to, or tried last; never a blocked one

	// Tried has the addresses that were tried, in order, if none has accepted a connection.
	Tried []netip.Addr

	// ServiceName is the name to use instead, if a host that does not resolve may mean a Kubernetes Service.
	ServiceName string

	// Blocked explains to the operator why the address guard refused a Restricted request.
	Blocked *BlockedError

	// ProxyDetail is Detail for the operator and trusted accounts, if the forward proxy refused the
	// target or gave a reason for its failure. It includes the hosts and addresses in that reason.
	ProxyDetail string

	// Body is the first 4 KiB of the response body if the attempt did not deliver. It is
	// decompressed (gzip, deflate), converted to UTF-8 from a declared charset, and truncated at a
	// character boundary. The caller owns it. See also Request.MessageID.
	Body          []byte
	BodyTruncated bool // the response had, or announced, more than Body

	// Headers are the response headers that explain a failure, at most 4 KiB: lines
	// of "Name: value" with a line feed, each name once. Like Body, they may repeat the request's token.
	Headers []byte

	// Response is the whole response, if Request.Capture has asked for it.
	Response *Response

	// BodyDuration is how long a captured or streamed body took after Latency. Otherwise it is 0.
	BodyDuration time.Duration

	RetryAfter    time.Duration // at most 12 h, or a day with Request.QStash; only with HasRetryAfter
	HasRetryAfter bool

	// Disable is true if the receiver of a message responded with "Webhook-Delivery: disable". Headers
	// has that line even after a success.
	Disable bool

	// InvalidToken is true if WWW-Authenticate calls the request's token invalid or expired (RFC 6750).
	InvalidToken bool
}

// Error returns "code: detail", or "" after a delivery.
func (r *Result) Error() string {
	if r.Code == "" {
		return ""
	}
	return string(r.Code) + ": " + r.Detail
}

// forgetResponse removes a response that does not count.
func (r *Result) forgetResponse() {
	*r = Result{Connected: true, Started: r.Started, Timing: r.Timing, RemoteIP: r.RemoteIP}
}

// A fault is the reason why an attempt failed. Most faults are package variables, so that a failure
// allocates nothing and its text cannot contain peer data. TLS handshake and proxy faults are
// created as they occur.
type fault struct {
	code   Code
	detail string
}

func (f *fault) Error() string { return "transport: " + string(f.code) + ": " + f.detail }

// isRequestTimeout reports whether the request's own timeout is the cause.
func (f *fault) isRequestTimeout() bool {
	return f == faultTimeoutDNS || f == faultTimeoutConnect || f == faultTimeoutTLS ||
		f == faultTimeoutWrite || f == faultTimeoutRead || f == faultTimeoutStream
}

func (f *fault) isLocal() bool {
	return f == faultNoResources || f == faultClosed || f == faultNoCPU || f == faultInterrupted
}

var (
	faultBlocked        = &fault{CodeAddressBlocked, "the target's address is not allowed"}
	faultRestricted     = &fault{CodeAddressBlocked, "the endpoint must have a public address"}
	faultBadPort        = &fault{CodeAddressBlocked, "the endpoint must not have the port of another protocol: use one such as 443 or 8443"}
	faultTimeoutDNS     = &fault{CodeTimeout, "no address of the target within the timeout"}
	faultTimeoutConnect = &fault{CodeTimeout, "no connection within the timeout"}
	faultTimeoutTLS     = &fault{CodeTimeout, "no TLS session within the timeout"}
	faultTLSSilent      = &fault{CodeTimeout, "the target accepted the connection, but did not respond to the TLS handshake: check that it serves HTTPS on this port, and that no firewall drops the handshake"}
	faultTimeoutWrite   = &fault{CodeTimeout, "the target did not take the request within the timeout"}
	faultTimeoutRead    = &fault{CodeTimeout, "no response within the timeout"}
	faultTimeoutStream  = &fault{CodeTimeout, "the target began a 2xx response, but did not end it within the timeout"}
	faultInterrupted    = &fault{CodeTimeout, "the server stopped waiting, because too many slow jobs are running"}
	faultRefused        = &fault{CodeConnectionRefused, "the target refused the connection"}
	faultUnreachable    = &fault{CodeConnectionRefused, "the target's network or host cannot be reached"}
	faultNoResources    = &fault{CodeConnectionRefused, "the server has run out of open files or local ports"}
	faultNoCPU          = &fault{CodeConnectionRefused, "the server is too busy with other TLS handshakes"}
	faultClosed         = &fault{CodeConnectionRefused, "the transport is closed"}
	faultProxy          = proxyFailure("the egress proxy cannot be reached")
	faultProxyTimeout   = proxyFailure("no connection within the timeout")
	faultProxyResponse  = proxyFailure("the egress proxy did not respond as an HTTP proxy does")
	faultReset          = &fault{CodeConnectionReset, "the target closed the connection before its response"}
	faultResetInHead    = &fault{CodeConnectionReset, "the target closed the connection inside its response"}
	faultResetInRequest = &fault{CodeConnectionReset, "the target closed the connection while the request was sent"}
	faultResetInStream  = &fault{CodeConnectionReset, "the target began a 2xx response, but the connection ended before the response did"}
	faultStreamAborted  = &fault{CodeConnectionReset, "the target began a 2xx response, but reset its HTTP/2 stream before the end"}
	faultUnsolicited    = &fault{CodeConnectionReset, "the connection carried a response to no request"}
	faultSilent         = &fault{CodeConnectionReset, "the target acknowledged nothing of the request on a keep-alive connection"}
	faultUnprocessed    = &fault{CodeConnectionReset, "the target refused the HTTP/2 stream without processing it"}
	faultStreamReset    = &fault{CodeConnectionReset, "the target reset the HTTP/2 stream before its response"}
	faultNotFound       = &fault{CodeDNSFailure, "the target's name has no address"}
	faultLookup         = &fault{CodeDNSFailure, "the target's name could not be looked up: its name servers failed or refused the query"}
	faultLookupSilent   = &fault{CodeDNSFailure, "the target's name could not be looked up: its name servers did not answer"}
	faultResolver       = &fault{CodeDNSFailure, "the DNS resolver does not answer for any name"}
	faultGarbage        = &fault{CodeInvalidResponse, "the response is not HTTP/1.1"}
	faultStatusLine     = &fault{CodeInvalidResponse, "the response has no valid status line"}
	faultHead           = &fault{CodeInvalidResponse, "the response head cannot be read"}
	faultHeadTooLarge   = &fault{CodeInvalidResponse, "the response head is larger than 64 KiB"}
	faultChunk          = &fault{CodeInvalidResponse, "the target began a 2xx response, but sent a malformed chunk"}
	faultHTTP2          = &fault{CodeInvalidResponse, "the response is HTTP/2, which the target did not select in a TLS handshake"}
	faultHTTP2Head      = &fault{CodeInvalidResponse, "the head of the HTTP/2 response is too large or malformed"}
	faultInterim        = &fault{CodeInvalidResponse, "the response is informational only"}
	faultStatus         = &fault{CodeInvalidResponse, "the response status is out of range"}
	faultTLS            = &fault{CodeTLSFailure, "the TLS handshake failed"}
	faultTLSCertificate = &fault{CodeTLSFailure, "the certificate is not acceptable"}
	faultTLSNot         = &fault{CodeTLSFailure, "the target does not speak TLS"}
	faultTLSAlert       = &fault{CodeTLSFailure, "the target refused the TLS session"}
	faultTLSClosed      = &fault{CodeTLSFailure, "the target closed the connection during the TLS handshake, as some do if they lack a cipher suite of Harepost or a certificate for the name"}
	faultTLSUnreadable  = &fault{CodeTLSFailure, "the certificate is malformed, or has an unsupported kind of key: it needs RSA (not RSA-PSS), ECDSA with a NIST curve, or Ed25519"}
	faultTLSNoSuite     = &fault{CodeTLSFailure, "the target accepts no cipher suite of Harepost, which lacks DHE and AES-256-CBC with SHA-2, or it has no certificate for the name: have it enable ECDHE with AES-GCM"}

	faultClientCertificate   = &fault{CodeTLSFailure, "the target requires a client certificate, and Harepost has none"}
	faultRenegotiations      = &fault{CodeTLSFailure, "the target renegotiated TLS more than twice for one request"}
	faultRenegotiatesResumed = &fault{CodeTLSFailure, "the target renegotiated a resumed TLS session"}
	faultCertificateChanged  = &fault{CodeTLSFailure, "the target changed its certificate in a TLS renegotiation"}
)
