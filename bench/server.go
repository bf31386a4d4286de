package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// locateServer connects to the server at --url, and sets routeAddress if it is on another machine.
func (o *Options) locateServer(ctx context.Context) error {
	if !slices.Contains(o.Systems, report.Server) {
		return nil
	}
	u, err := url.Parse(o.URL)
	if err != nil {
		return fmt.Errorf("bench: --url: %w", err)
	}
	dialer := net.Dialer{Timeout: o.ProbeWait}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err != nil {
		return fmt.Errorf("bench: connect to the server at --url: %w", err)
	}
	local, remote := conn.LocalAddr().(*net.TCPAddr).IP, conn.RemoteAddr().(*net.TCPAddr).IP
	if !local.IsLoopback() && !local.Equal(remote) {
		o.routeAddress = local.String()
	}
	return conn.Close()
}

// describeServer reports what differs for a server on another machine.
func (s *Session) describeServer() {
	o := &s.Options
	if o.routeAddress == "" {
		return
	}
	if o.For(report.Server).ReceiverListen != o.ReceiverListen {
		s.Progress.Line("the receiver listens on %s, which is this machine's address on the way to the server", o.routeAddress)
		s.AddSetting("receiver", o.routeAddress)
	}
	if len(o.Systems) > 1 {
		s.AddNote("The server and the other systems ran on different machines: the others ran beside the generator, without a network. A ratio or a difference between them also compares the machines.")
	}
}

// The limits of asking a server about the missing sends of a round.
const (
	maxLookups = 1000
	lookupWait = 30 * time.Second
)

// explainMissing asks the server about the accepted sends that have not arrived, and adds
// their states to the round. A server that cannot be asked is no error: the round has the reason.
func (b *Measurement) explainMissing(ctx context.Context, r *report.Round) error {
	if !b.Testbed.keepsReceipts() || r.Values[report.Lost] == 0 {
		return nil
	}
	b.progress.Line("asking the server about the sends that have not arrived")
	sample, err := b.sampleMissing()
	if err != nil {
		return err
	}
	states, cause := b.Testbed.lookUp(ctx, sample)
	var later target.Report
	if err := b.Testbed.Receiver.Call(child.Request{Do: child.DoReport}, &later); err != nil {
		return err
	}
	r.MissingCause = cause
	r.Values[report.MissingPending], r.Values[report.MissingFailed], r.Values[report.MissingUnknown] = 0, 0, 0
	for sequence, state := range states {
		switch {
		case state == load.Pending || later.Seen.Has(sequence):
			r.Values[report.MissingPending]++
		case state == load.Failed:
			r.Values[report.MissingFailed]++
		default: // also if the server claims a delivery that the receiver has not seen
			r.Values[report.MissingUnknown]++
		}
	}
	return ctx.Err()
}

// sampleMissing returns an even sample of the accepted sends that have not arrived. There must be one.
func (b *Measurement) sampleMissing() ([]load.Receipt, error) {
	missing := int(b.Generated.AcceptedMarks.CountMissing(b.Arrivals.Seen))
	step, passed := (missing+maxLookups-1)/maxLookups, 0
	return load.ReadReceipts(b.Testbed.receiptsPath(), func(sequence uint32) bool {
		if b.Arrivals.Seen.Has(sequence) {
			return false
		}
		passed++
		return passed%step == 0
	})
}

// lookUp returns the states of sends by sequence number. cause is an error that the server has
// recorded for one of them, or the reason why some states are absent.
func (s *Testbed) lookUp(ctx context.Context, receipts []load.Receipt) (states map[uint32]load.State, cause string) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	api, err := s.API()
	if err != nil {
		return nil, err.Error()
	}
	defer api.Close()
	states = map[uint32]load.State{}
	var mu sync.Mutex // guards states and cause
	_, err = load.ForEach(ctx, 0, len(receipts), func(ctx context.Context, i int) error {
		r := receipts[i]
		state, recorded, err := api.WithKey(s.System.Keys[r.Key]).Lookup(ctx, r)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		states[r.Sequence], cause = state, cmp.Or(cause, recorded)
		return nil
	})
	if err != nil {
		cause = "cannot ask the server: " + err.Error()
	}
	return states, cause
}
