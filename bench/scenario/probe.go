package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// A probe tries one delivery through the server at --url, before any load.
type probe struct {
	testbed *bench.Testbed
	api     *load.SvixAPI
	mark    mark.Mark
	// caFile is the certificate that the server must trust; empty for a receiver without TLS.
	caFile string
}

// runProbe calls try with a receiver of its own, for at most ProbeWait. It does nothing unless the
// session measures the server at --url.
func runProbe(ctx context.Context, s *bench.Session, receiver target.Options, try func(context.Context, *probe) error) (err error) {
	if !slices.Contains(s.Options.Systems, report.Server) {
		return nil
	}
	st, err := bench.NewTestbed(ctx, s.Options.For(report.Server), bench.TestbedOptions{System: report.Server, Receiver: receiver})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	api, err := st.API()
	if err != nil {
		return err
	}
	defer api.Close()
	within, cancel := context.WithTimeout(ctx, s.Options.ProbeWait)
	defer cancel()
	err = try(within, &probe{testbed: st, api: api, mark: mark.Mark{Run: st.Run, SentAt: clock.Now()}})
	switch {
	case errors.Is(err, load.ErrKeyRefused):
		return fmt.Errorf("%w: check --api-key", err)
	case err != nil:
		return fmt.Errorf("the test delivery to %s failed: %w", st.Targets[0], cmp.Or(ctx.Err(), err))
	}
	s.Progress.Line("a test delivery to %s has arrived", st.Targets[0])
	return nil
}

// probeSend tries one send.
func probeSend(ctx context.Context, s *bench.Session) error {
	return runProbe(ctx, s, target.Options{}, func(ctx context.Context, p *probe) error {
		// The attempt ends first, so that the server records a cause if a firewall drops its packets.
		timeout := min(s.Options.ProbeWait*2/3, 30*time.Second)
		receipt, err := p.api.SendOnce(ctx, p.testbed.Targets[0], p.mark, timeout)
		if err != nil {
			return err
		}
		return p.await(ctx, receipt)
	})
}

// probe tries one message, to an application that it deletes afterwards.
func (a *SaaS) probe(ctx context.Context, s *bench.Session) error {
	const hosts = 2 // a single host would have another address than the hosts of a round
	return runProbe(ctx, s, a.receiver(report.Server, hosts), func(ctx context.Context, p *probe) (err error) {
		if err := p.api.Recognize(); err != nil {
			return fmt.Errorf("the server at --url does not respond as Svix's API does, so the key was not sent: %w", err)
		}
		p.caFile = a.ReceiverCA
		uid := fmt.Sprintf("bench-%08x-test", p.testbed.Run)
		defer func() { err = cmp.Or(err, p.api.Delete(context.WithoutCancel(ctx), uid)) }()
		if err := p.api.Create(ctx, uid, p.testbed.Targets[:1]); err != nil {
			return err
		}
		receipt, err := p.api.Send(ctx, uid, p.mark)
		if err != nil {
			return err
		}
		return p.await(ctx, receipt)
	})
}

// await waits until the delivery arrives, the server records a failure, or ctx is done.
func (p *probe) await(ctx context.Context, receipt load.Receipt) error {
	var counts target.Counters
	var cause string
	var lookupErr error
	hasResponded := false
	err := poll(ctx, func() (_ bool, err error) {
		_, cause, lookupErr = p.api.Lookup(ctx, receipt)
		hasResponded = hasResponded || lookupErr == nil
		counts, err = p.testbed.Counts()
		return counts.Attempts > 0 || cause != "", err
	})
	switch {
	case counts.Attempts > 0:
		return nil
	case strings.HasPrefix(cause, "address_blocked"): // the endpoint is approved, so it is not restricted
		return fmt.Errorf("the server has recorded %#q; add that address to its --egress-allow, or set --receiver-listen to another address", cause)
	case cause != "":
		return fmt.Errorf("the server has recorded %#q; %s", cause, p.advice(counts))
	case ctx.Err() == nil:
		return err
	case !hasResponded:
		return fmt.Errorf("it did not arrive within %s, and the server cannot be asked why (%w); %s", p.testbed.Options.ProbeWait, lookupErr, p.advice(counts))
	}
	return fmt.Errorf("it did not arrive within %s, and the server has recorded no failure yet; %s", p.testbed.Options.ProbeWait, p.advice(counts))
}

// advice describes what the receiver has seen of a delivery that failed.
func (p *probe) advice(counts target.Counters) string {
	switch {
	case counts.Strangers > 0:
		return "the payload was changed, but must arrive as it was sent"
	case counts.Connections > 0 && p.caFile != "":
		return "the server connected but sent no request: restart it so that it trusts the certificate authority in " + p.caFile + ", for Harepost with --egress-ca"
	case counts.Connections > 0:
		return "the server connected but sent no request"
	}
	return "the server did not connect: let it reach that address, also through firewalls, or set --receiver-listen to another address"
}
