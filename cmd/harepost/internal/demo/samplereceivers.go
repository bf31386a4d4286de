package demo

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
)

// A sampleService is a made-up receiver with one typical fault.
type sampleService struct {
	name   string
	policy client.Policy

	// fault handles the first failedAttempts attempts of every failEvery-th order. Later attempts
	// succeed, so a replay from the console does too.
	fault                     http.HandlerFunc
	failEvery, failedAttempts int
}

// sampleServices gives the console deliveries in each status, and dead letters with four causes.
var sampleServices = []sampleService{
	{
		name: "billing", policy: client.Policy{BaseDelayMS: 300},
		fault: respondWith(http.StatusBadGateway, "upstream is restarting"), failEvery: 7, failedAttempts: 1,
	},
	{
		name: "warehouse", policy: client.Policy{BaseDelayMS: 60_000, MaxDelayMS: 600_000, Jitter: "none"},
		fault: respondWith(http.StatusInternalServerError, "stock is being counted"), failEvery: 6, failedAttempts: 3,
	},
	{
		name: "crm", policy: client.Policy{MaxAttempts: 3, BaseDelayMS: 300},
		fault: respondWith(http.StatusInternalServerError, "database connection pool is exhausted"), failEvery: 5, failedAttempts: 3,
	},
	{
		name:  "mailer",
		fault: respondWith(http.StatusUnprocessableEntity, "customer.email is required"), failEvery: 8, failedAttempts: 1,
	},
	{
		name: "analytics", policy: client.Policy{MaxAttempts: 2, BaseDelayMS: 300, TimeoutMS: 1000},
		fault: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, failEvery: 11, failedAttempts: 2,
	},
	{
		name: "search", policy: client.Policy{MaxAttempts: 2, BaseDelayMS: 300},
		fault: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, failEvery: 9, failedAttempts: 2,
	},
}

func (s sampleService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var event sampleEvent
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	isSample := json.Unmarshal(body, &event) == nil && event.Order > 0
	attempt, _ := strconv.Atoi(r.Header.Get("X-Harepost-Attempt"))
	time.Sleep(2*time.Millisecond + rand.N(30*time.Millisecond)) // gives the latency figures a spread
	if isSample && event.Order%s.failEvery == 0 && attempt <= s.failedAttempts {
		s.fault(w, r)
	}
}

func respondWith(status int, message string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":%q}`, message)
	}
}

// receivers are the demo's HTTP servers. The zero value has none.
type receivers struct {
	servers []*http.Server
	serving sync.WaitGroup
}

// serve serves h until close, and returns its URL. Each receiver has its own port, which makes it
// a destination.
func (r *receivers) serve(h http.Handler) (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := listen.NewServer(h, 0)
	r.servers = append(r.servers, server)
	r.serving.Go(func() { server.Serve(ln) }) // returns ErrServerClosed after close
	return "http://" + ln.Addr().String(), nil
}

// close stops the receivers.
func (r *receivers) close() {
	for _, server := range r.servers {
		server.Close()
	}
	r.serving.Wait()
}
