package load

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
)

// A sender is one connection of the generator. It implements a minimal HTTP/1.1 client, because the
// generator competes for CPU with the measured system.
type sender struct {
	gen    *generator
	target int    // index of the target of a direct POST
	url    string // to connect to

	request, buffer []byte // the current request and its backing buffer
	payloadBytes    int    // in the current request
	first           uint32 // sequence number of its first send
	sent            bool   // the request was accepted and may be repeated
	readBuffer      []byte // read buffer

	latency       *hdrhistogram.Histogram
	lateMax       time.Duration
	connectedAt   clock.Moment
	firstMeasured uint64 // see Result
	draws         uint32 // counter that seeds the decision to repeat

	// The atomic counters are read for progress reports while the load runs.
	accepted, refused, failed atomic.Uint64
	measured, payload         uint64
	repeated, unadvised       uint64
	refused429, due, queued   uint64
	failedConnections         uint64
	failuresInRow             int

	mu          sync.Mutex // guards conn and interrupted
	conn        net.Conn   // nil while the server cannot be reached
	interrupted bool
}

func newSender(l *generator, number int) *sender {
	s := &sender{
		gen:           l,
		target:        number % len(l.options.Targets),
		url:           l.options.URL,
		readBuffer:    make([]byte, 4<<10),
		latency:       histogram.New(l.digits()),
		firstMeasured: mark.MaxSends,
		draws:         uint32(number) << 20,
	}
	if l.options.Direct {
		s.url = l.options.Targets[s.target]
	}
	return s
}

var errInterrupted = errors.New("interrupted")

// dial replaces the connection. It sets one deadline for the whole load, to avoid a timer per
// request.
func (s *sender) dial(ctx context.Context) error {
	u, err := url.Parse(s.url)
	if err != nil {
		return err
	}
	d := net.Dialer{Timeout: ResponseWait}
	conn, err := d.DialContext(ctx, "tcp", hostPort(u))
	if err != nil {
		s.failedConnections++
		return err
	}
	if u.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: u.Hostname(), RootCAs: s.gen.roots, NextProtos: []string{"http/1.1"}})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.interrupted {
		return errors.Join(errInterrupted, conn.Close())
	}
	s.conn, s.connectedAt = conn, clock.Now()
	o := s.gen.options
	return conn.SetDeadline(time.Now().Add(o.Warmup + o.Duration + 2*ResponseWait))
}

// hostPort returns the address to dial for a URL.
func hostPort(u *url.URL) string {
	if u.Port() != "" {
		return u.Host
	}
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), port)
}

// interrupt fails the current request and all later ones.
func (s *sender) interrupt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = true
	if s.conn != nil {
		s.conn.Close()
	}
}

func (s *sender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// run makes requests until the load ends, then closes the connection.
func (s *sender) run(ctx context.Context) error {
	defer s.close()
	for {
		due, ok, err := s.nextRequest()
		if !ok || err != nil {
			return err
		}
		status, err := s.send(ctx, due)
		if err != nil {
			return err
		}
		if s.gen.due == nil && status/100 != 2 {
			s.pause()
		}
	}
}

// nextRequest waits until a request is due, and builds it. ok is false at the end of the load.
func (s *sender) nextRequest() (due clock.Moment, ok bool, err error) {
	l := s.gen
	if l.options.Bounded {
		l.turn <- struct{}{} // or all senders would pass together, each with a batch
		defer func() { <-l.turn }()
		l.awaitAllowance()
	}
	due, waited, ok := l.nextDue()
	if !ok {
		return 0, false, nil
	}
	err = s.buildRequest(due)
	if l.due != nil && l.isMeasured(due) {
		sends := uint64(l.sendsFrom(s.first))
		s.due += sends
		if waited {
			s.lateMax = max(s.lateMax, clock.Now().Sub(due))
		} else {
			s.queued += sends
		}
	}
	return due, true, err
}

// send makes the current request, and returns its status, or 0 without a response. A failed request
// is only counted. An error means that the load must end.
func (s *sender) send(ctx context.Context, due clock.Moment) (status int, fatal error) {
	a, err := s.exchange(ctx, due)
	switch {
	case err == nil:
		s.failuresInRow = 0
	case ctx.Err() != nil:
		return 0, ctx.Err() // the server has not failed this request
	default:
		s.fail(s.gen.sendsFrom(s.first), err)
		s.gen.outage.noteBreak()
		s.failuresInRow++
		if s.failuresInRow == maxFailuresInRow && !s.gen.options.Direct { // a receiver may fail on purpose
			s.failedConnections++ // as to a container's port, which accepts connections without a server
			fatal = fmt.Errorf("bench: %d requests failed in a row: %w", s.failuresInRow, err)
		}
	}
	if s.conn != nil && (err != nil || a.closing) {
		fatal = cmp.Or(fatal, s.redial(ctx))
	}
	if s.gen.outage != nil {
		return a.status, nil // the watch decides when to give up
	}
	return a.status, fatal
}

// redial replaces the connection now, so that the next request's latency does not include that.
func (s *sender) redial(ctx context.Context) error {
	s.close()
	if s.gen.ending() {
		return nil
	}
	if err := s.dial(ctx); err != nil {
		return fmt.Errorf("bench: reconnect: %w", err)
	}
	return nil
}

func (s *sender) pause() {
	timer := time.NewTimer(refusedPause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.gen.stop:
	case <-s.gen.abort:
	}
}

// buildRequest builds the next request, or keeps the previous one to repeat it byte for byte.
func (s *sender) buildRequest(due clock.Moment) error {
	if s.sent && s.gen.options.Repeat > 0 {
		s.draws++
		if fraction(s.draws) < s.gen.options.Repeat {
			s.repeated += uint64(s.gen.sendsFrom(s.first))
			return nil
		}
	}
	s.sent = false
	first, each, err := s.gen.takeSequences()
	if err != nil {
		return err
	}
	s.first = first
	if s.gen.isMeasured(due) {
		s.firstMeasured = min(s.firstMeasured, uint64(first))
	}
	s.request, s.buffer, s.payloadBytes = s.gen.writer.write(s.buffer, s.first, each, due, s.target)
	return nil
}

// exchange sends the request, reads the response and counts it.
func (s *sender) exchange(ctx context.Context, due clock.Moment) (response, error) {
	if brokenAt := s.gen.outage.noteRequest(); s.connectedAt < brokenAt {
		s.close() // or after a restart, each idle connection would fail a send
	}
	if s.conn == nil {
		if err := s.dial(ctx); err != nil {
			return response{}, err
		}
	}
	if timeout := s.gen.options.Timeout; timeout > 0 {
		_ = s.conn.SetDeadline(time.Now().Add(timeout)) // if it fails, so does the write
	}
	if _, err := s.conn.Write(s.request); err != nil {
		return response{}, err
	}
	a, buffer, err := readResponse(s.conn, s.readBuffer)
	s.readBuffer = buffer
	if err != nil {
		return response{}, err
	}
	at := clock.Now()
	accepted := s.count(a)
	s.gen.outage.noteResponse(a, accepted > 0, at)
	if accepted > 0 {
		s.sent = true
		if s.gen.isMeasured(due) {
			histogram.Record(s.latency, at.Sub(due))
		}
		if s.gen.measuring.Load() {
			s.measured += uint64(accepted)
		}
	}
	return a, nil
}

// count updates the counters for a response and returns the number of accepted sends.
func (s *sender) count(a response) (accepted int) {
	each := s.gen.sendsFrom(s.first)
	o := &s.gen.options
	taken := a.status == http.StatusAccepted || (o.Direct || len(o.Inboxes) > 0) && a.status == http.StatusOK
	switch {
	case taken && s.gen.options.Batch > 0:
		return s.countBatch(a)
	case taken:
		for i := range each {
			s.accept(i, s.payloadBytes, a.body)
		}
		return each
	case isRefusal(a.status) && !o.Direct: // a receiver's error is a failure
		s.refuse(each, a.status)
		if !a.hasRetryAfter {
			s.unadvised += uint64(each)
		}
	default:
		s.fail(each, fmt.Errorf("status %d: %.200q", a.status, a.body))
	}
	return 0
}

// accept records send i of the current request. result is its part of the response.
func (s *sender) accept(i, payload int, result []byte) {
	if !s.gen.accepted.Add(s.first + uint32(i)) {
		return // a repetition is not another send
	}
	s.accepted.Add(1)
	s.payload += uint64(payload)
	if s.gen.receipts != nil {
		s.gen.receipts.add(s.receipt(i, result))
	}
}

// receipt returns the receipt of send i of the current request.
func (s *sender) receipt(i int, result []byte) Receipt {
	o := &s.gen.options
	r := Receipt{Sequence: s.first + uint32(i), ID: idOf(result)}
	if o.Population != nil {
		r.App, r.Endpoint = o.Population.UID(s.gen.writer.zipf.application(s.first)), i
	} else {
		r.Key = int(s.first) / max(o.Batch, 1) % len(o.Keys) // as requestWriter.write chooses it
	}
	return r
}

func (s *sender) countBatch(a response) (accepted int) {
	each := s.gen.sendsFrom(s.first)
	seen := 0
	err := eachResult(a.body, func(i, status int, item []byte) {
		seen++
		switch {
		case i >= each:
		case status == http.StatusAccepted:
			accepted++
			s.accept(i, s.payloadBytes/each, item)
		case isRefusal(status):
			s.refuse(1, status)
		default:
			s.fail(1, fmt.Errorf("a send in a batch got status %d", status))
		}
	})
	if err == nil && seen != each {
		err = fmt.Errorf("%d results for a batch of %d", seen, each)
	}
	if err != nil {
		s.fail(max(each-seen, 0), fmt.Errorf("read the batch response: %w", err))
	}
	return accepted
}

func (s *sender) refuse(sends, status int) {
	s.refused.Add(uint64(sends))
	if status == http.StatusTooManyRequests {
		s.refused429 += uint64(sends)
	}
}

func (s *sender) fail(sends int, err error) {
	s.failed.Add(uint64(sends))
	s.gen.failure.Do(func() { s.gen.firstFailed = err })
}
