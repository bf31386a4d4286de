package listen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/provider"
)

// defaultMaxBodyBytes is the default limit for a body. It fits the largest that an inbox forwards.
const defaultMaxBodyBytes = provider.LargestBodyBytes

// A Request records a request and the status of its response.
type Request struct {
	At         time.Time
	Method     string
	URI        string
	Header     http.Header
	Body       []byte
	DeliveryID string // X-Harepost-Delivery, empty when another sender made the request
	Attempt    int    // X-Harepost-Attempt, or else the request's sequence number
	Signatures Signatures
	Status     int  // status of the response
	Gone       bool // the sender disconnected before the response

	ForwardError error // set if forwarding failed
}

// A Receiver is an HTTP handler that accepts deliveries and verifies their signatures. For each
// request it calls Respond to choose a response, then Report. Both may be called concurrently.
type Receiver struct {
	Secrets   []string      // if empty, signatures are not checked
	Tolerance time.Duration // maximum age of a signature
	Respond   func(*Request) Response
	Report    func(*Request)
	forward   func(context.Context, *Request) httpResponse // called if the response has Forward set
	bodyBytes int64                                        // limit for a body; 0: defaultMaxBodyBytes
	refused   func(problem string)                         // optional; reports a request that could not be read

	requests atomic.Int64
}

// A Response describes how to respond to a request.
type Response struct {
	Delay      time.Duration
	Status     int
	RetryAfter time.Duration // whole seconds; 0 omits the header
	Forward    bool          // relay the application's response instead of Status
}

// An httpResponse is a response with its headers and body.
type httpResponse struct {
	Status int
	Header http.Header
	Body   []byte
}

// plain builds the response to a request that is not forwarded.
func (a Response) plain() httpResponse {
	body := `{"received":true}`
	if a.Status/100 != 2 {
		body = `{"error":"refused on purpose"}`
	}
	r := httpResponse{Status: a.Status, Header: http.Header{"Content-Type": {"application/json"}}, Body: []byte(body + "\n")}
	if a.RetryAfter > 0 {
		r.Header.Set("Retry-After", strconv.Itoa(int(a.RetryAfter/time.Second)))
	}
	return r
}

func (r httpResponse) write(w http.ResponseWriter) {
	maps.Copy(w.Header(), r.Header)
	w.WriteHeader(r.Status)
	if r.Status != http.StatusNoContent && r.Status != http.StatusNotModified {
		w.Write(r.Body)
	}
}

// ServeHTTP receives one request.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	number := r.requests.Add(1)
	body, err := io.ReadAll(http.MaxBytesReader(w, req.Body, cmp.Or(r.bodyBytes, defaultMaxBodyBytes)))
	if err != nil {
		status, problem := http.StatusBadRequest, err.Error()
		if e, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
			status, problem = http.StatusRequestEntityTooLarge, fmt.Sprintf("the body is larger than %d bytes, the limit of --max-body-bytes", e.Limit)
			if req.ContentLength > 0 {
				problem = fmt.Sprintf("the body has %d bytes, and --max-body-bytes is %d", req.ContentLength, e.Limit)
			}
		}
		if r.refused != nil {
			r.refused(fmt.Sprintf("%s %s was refused with %d: %s", req.Method, req.URL.RequestURI(), status, problem))
		}
		http.Error(w, problem, status)
		return
	}
	got := &Request{
		At: time.Now(), Method: req.Method, URI: req.URL.RequestURI(), Header: req.Header, Body: body,
		DeliveryID: req.Header.Get("X-Harepost-Delivery"), Attempt: int(number),
	}
	if n, err := strconv.Atoi(req.Header.Get("X-Harepost-Attempt")); err == nil {
		got.Attempt = n
	}
	got.Signatures = verifySignatures(req.Header, body, r.Secrets, r.Tolerance, got.At)

	a := r.Respond(got)
	if a.Delay > 0 {
		select {
		case <-time.After(a.Delay):
		case <-req.Context().Done(): // the sender gave up, or we are closing
		}
	}
	reply := a.plain()
	if a.Forward {
		reply = r.forward(req.Context(), got)
	}
	got.Status = reply.Status
	// Respond anyway: the sender may have closed only its writing side.
	got.Gone = req.Context().Err() != nil
	// Report first, so that a sender that sees the response knows that the request was recorded.
	r.Report(got)
	reply.write(w)
}

// NewServer returns an HTTP server for h whose timeouts allow for the given response delay.
func NewServer(h http.Handler, delay time.Duration) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       time.Minute,
		WriteTimeout:      time.Minute + delay,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
	}
}
