package svixuser

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
)

// Statuses that make a receiver send no response.
const (
	Disconnect = -1
	Hang       = -2
)

// A Receiver is an endpoint's server. It records its requests.
type Receiver struct {
	T   *testing.T
	URL string

	mu       sync.Mutex // guards the fields below
	statuses []int      // of the next responses; the last one repeats
	arrived  []Arrival
}

// An Arrival is a request to a receiver.
type Arrival struct {
	*http.Request
	t    *testing.T
	Body string
}

func Listen(t *testing.T, handler http.HandlerFunc) (url string) {
	t.Helper()
	r, err := harness.NewReceiver("127.0.0.1", handler)
	must.NoError(t, err)
	t.Cleanup(func() { r.Close() })
	return r.URL() + "/hooks"
}

// NewReceiver starts a receiver. The body of a response is the text of its status.
func NewReceiver(t *testing.T, statuses ...int) *Receiver {
	r := &Receiver{T: t, statuses: statuses}
	r.URL = Listen(t, r.handle)
	return r
}

func (r *Receiver) handle(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return
	}
	r.mu.Lock()
	r.arrived = append(r.arrived, Arrival{req, r.T, string(body)})
	status := r.statuses[0]
	if len(r.statuses) > 1 {
		r.statuses = r.statuses[1:]
	}
	r.mu.Unlock()
	switch status {
	case Hang:
		<-req.Context().Done()
		fallthrough
	case Disconnect:
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(status)
	io.WriteString(w, http.StatusText(status))
}

func (r *Receiver) Respond(statuses ...int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses = statuses
}

func (r *Receiver) Arrivals() []Arrival {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.arrived)
}

// Await waits for request number n, counted from 1.
func (r *Receiver) Await(n int) Arrival {
	r.T.Helper()
	WaitFor(r.T, fmt.Sprint("request ", n, " at the receiver"), func() bool { return len(r.Arrivals()) >= n })
	return r.Arrivals()[n-1]
}

// AwaitMessage waits for the first request of a message.
func (r *Receiver) AwaitMessage(msg Resource) Arrival {
	r.T.Helper()
	for n := 1; ; n++ {
		if a := r.Await(n); a.ID() == msg.ID {
			return a
		}
	}
}

// Got requires that exactly these messages have arrived, in any order.
func (r *Receiver) Got(messages ...Resource) {
	r.T.Helper()
	got, want := map[string]int{}, map[string]int{}
	for _, a := range r.Arrivals() {
		got[a.ID()]++
	}
	for _, msg := range messages {
		want[msg.ID]++
	}
	must.Equal(r.T, "requests by message", got, want)
}

func (a Arrival) ID() string { return a.Header.Get("svix-id") }

// SignedBy requires the signatures of each key and no others: v1 for whsec_, and v1a and v2a for whpk_.
// It only counts those of v2a, which need the endpoint's id.
func (a Arrival) SignedBy(keys ...string) Arrival {
	a.t.Helper()
	for _, name := range []string{"id", "timestamp", "signature"} {
		must.Equal(a.t, "webhook-"+name, a.Header.Values("webhook-"+name), a.Header.Values("svix-"+name))
	}
	signatures := strings.Split(a.Header.Get("svix-signature"), " ")
	publicKeys := strings.Count(strings.Join(keys, " "), "whpk_")
	must.Equal(a.t, "signatures", len(signatures), len(keys)+publicKeys)
	for _, key := range keys {
		public, asymmetric := strings.CutPrefix(key, "whpk_")
		if !asymmetric {
			verifier, err := standardwebhooks.NewWebhook(key)
			must.NoError(a.t, err)
			must.NoError(a.t, verifier.Verify([]byte(a.Body), a.Header))
			continue
		}
		signed := []byte(a.ID() + "." + a.Header.Get("svix-timestamp") + "." + a.Body)
		valid := slices.ContainsFunc(signatures, func(signature string) bool {
			text, ok := strings.CutPrefix(signature, "v1a,")
			return ok && ed25519.Verify(DecodeBase64(a.t, public), signed, DecodeBase64(a.t, text))
		})
		must.Equal(a.t, "a signature matches "+key, valid, true)
	}
	return a
}

// JSON returns the request's body.
func (a Arrival) JSON() Response {
	a.t.Helper()
	r := Response{T: a.t, Request: "the delivery of " + a.ID(), Body: a.Body}
	must.NoError(a.t, json.Unmarshal([]byte(a.Body), &r.Object))
	return r
}

func DecodeBase64(t *testing.T, text string) []byte {
	t.Helper()
	b, err := base64.StdEncoding.DecodeString(text)
	must.NoError(t, err)
	return b
}

func NewSecret() string { return "whsec_" + RandomBase64(32) }

func NewKeyPair(t *testing.T) (private, public string) {
	publicKey, privateKey, err := ed25519.GenerateKey(nil)
	must.NoError(t, err)
	encode := base64.StdEncoding.EncodeToString
	return "whsk_" + encode(privateKey), "whpk_" + encode(publicKey)
}

// Subscribe creates an application with one endpoint and its receiver.
func Subscribe(org Resource, statuses ...int) (app, endpoint Resource, r *Receiver) {
	org.T.Helper()
	app, r = org.NewApp(), NewReceiver(org.T, statuses...)
	return app, app.NewEndpoint(r.URL), r
}
