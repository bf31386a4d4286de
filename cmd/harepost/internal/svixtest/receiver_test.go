package svixtest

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

	"github.com/harepost/harepost/internal/harness"
)

// Statuses that make a receiver send no response.
const (
	disconnect = -1
	hang       = -2
)

// A receiver is an endpoint's server. It records its requests.
type receiver struct {
	t   *testing.T
	url string

	mu       sync.Mutex // guards the fields below
	statuses []int      // of the next responses; the last one repeats
	arrived  []arrival
}

// An arrival is a request to a receiver.
type arrival struct {
	*http.Request
	t    *testing.T
	body string
}

func listen(t *testing.T, handler http.HandlerFunc) (url string) {
	t.Helper()
	r, err := harness.NewReceiver("127.0.0.1", handler)
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r.URL() + "/hooks"
}

// newReceiver starts a receiver. The body of a response is the text of its status.
func newReceiver(t *testing.T, statuses ...int) *receiver {
	r := &receiver{t: t, statuses: statuses}
	r.url = listen(t, r.handle)
	return r
}

func (r *receiver) handle(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return
	}
	r.mu.Lock()
	r.arrived = append(r.arrived, arrival{req, r.t, string(body)})
	status := r.statuses[0]
	if len(r.statuses) > 1 {
		r.statuses = r.statuses[1:]
	}
	r.mu.Unlock()
	switch status {
	case hang:
		<-req.Context().Done()
		fallthrough
	case disconnect:
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(status)
	io.WriteString(w, http.StatusText(status))
}

func (r *receiver) respond(statuses ...int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses = statuses
}

func (r *receiver) arrivals() []arrival {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.arrived)
}

// await waits for request number n, counted from 1.
func (r *receiver) await(n int) arrival {
	r.t.Helper()
	waitFor(r.t, fmt.Sprint("request ", n, " at the receiver"), func() bool { return len(r.arrivals()) >= n })
	return r.arrivals()[n-1]
}

// awaitMessage waits for the first request of a message.
func (r *receiver) awaitMessage(msg resource) arrival {
	r.t.Helper()
	for n := 1; ; n++ {
		if a := r.await(n); a.id() == msg.id {
			return a
		}
	}
}

// got requires that exactly these messages have arrived, in any order.
func (r *receiver) got(messages ...resource) {
	r.t.Helper()
	got, want := map[string]int{}, map[string]int{}
	for _, a := range r.arrivals() {
		got[a.id()]++
	}
	for _, msg := range messages {
		want[msg.id]++
	}
	equal(r.t, "requests by message", got, want)
}

func (a arrival) id() string { return a.Header.Get("svix-id") }

// signedBy requires one signature for each key and no others. A key begins with whsec_ or whpk_.
func (a arrival) signedBy(keys ...string) arrival {
	a.t.Helper()
	for _, name := range []string{"id", "timestamp", "signature"} {
		equal(a.t, "webhook-"+name, a.Header.Values("webhook-"+name), a.Header.Values("svix-"+name))
	}
	signatures := strings.Split(a.Header.Get("svix-signature"), " ")
	equal(a.t, "signatures", len(signatures), len(keys))
	for _, key := range keys {
		public, asymmetric := strings.CutPrefix(key, "whpk_")
		if !asymmetric {
			verifier, err := standardwebhooks.NewWebhook(key)
			must(a.t, err)
			must(a.t, verifier.Verify([]byte(a.body), a.Header))
			continue
		}
		signed := []byte(a.id() + "." + a.Header.Get("svix-timestamp") + "." + a.body)
		valid := slices.ContainsFunc(signatures, func(signature string) bool {
			text, ok := strings.CutPrefix(signature, "v1a,")
			return ok && ed25519.Verify(decodeBase64(a.t, public), signed, decodeBase64(a.t, text))
		})
		equal(a.t, "a signature matches "+key, valid, true)
	}
	return a
}

// json returns the request's body.
func (a arrival) json() response {
	a.t.Helper()
	r := response{t: a.t, request: "the delivery of " + a.id(), body: a.body}
	must(a.t, json.Unmarshal([]byte(a.body), &r.object))
	return r
}

func decodeBase64(t *testing.T, text string) []byte {
	t.Helper()
	b, err := base64.StdEncoding.DecodeString(text)
	must(t, err)
	return b
}

func newSecret() string { return "whsec_" + randomBase64(32) }

func newKeyPair(t *testing.T) (private, public string) {
	publicKey, privateKey, err := ed25519.GenerateKey(nil)
	must(t, err)
	encode := base64.StdEncoding.EncodeToString
	return "whsk_" + encode(privateKey), "whpk_" + encode(publicKey)
}

// subscribe creates an application with one endpoint and its receiver.
func subscribe(org resource, statuses ...int) (app, endpoint resource, r *receiver) {
	org.t.Helper()
	app, r = org.newApp(), newReceiver(org.t, statuses...)
	return app, app.newEndpoint(r.url), r
}
