package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/report"
)

// besides makes fresh sends at a constant rate while work runs, and records them as a round.
func (a *aftermath) besides(ctx context.Context, load report.Load, work func(context.Context) error) error {
	a.arrival.Store(newLatencyRecorder())
	answer := newLatencyRecorder()
	h := &fasthttp.HostClient{Addr: strings.TrimPrefix(a.engine.url, "http://"), MaxConns: freshSenders, MaxIdemponentCallAttempts: 1}
	defer h.CloseIdleConnections()
	stop := make(chan struct{})
	began, due := now(), paceUntil(float64(a.o.FreshRate), stop)
	var sending sync.WaitGroup
	var accepted, failed atomic.Int64
	for range freshSenders {
		sending.Go(func() {
			for at := range due {
				if a.sendFresh(h, at) {
					accepted.Add(1)
				} else {
					failed.Add(1)
				}
				answer.record(uint32(at), now().sub(at))
			}
		})
	}
	err := work(ctx)
	close(stop)
	sending.Wait()
	took := now().sub(began)
	// Deliveries still in flight belong to this phase.
	cameBefore := a.freshSent
	a.freshSent += accepted.Load()
	underway, cancel := context.WithTimeout(ctx, arrivalWait)
	defer cancel()
	_ = a.until(underway, "fresh sends have arrived", func() (bool, error) { // a timeout shows as lost sends
		return a.freshCame.Load() >= a.freshSent, nil
	})
	arrived := a.freshCame.Load() - cameBefore
	r := report.Round{
		System: report.Engine, Load: load, Number: 1,
		Values: map[string]float64{
			report.Accepted:      float64(accepted.Load()),
			report.AcceptedRate:  perSecond(uint64(accepted.Load()), took),
			report.DeliveredRate: perSecond(uint64(arrived), took),
			report.Failed:        float64(failed.Load()),
			report.Arrived:       float64(arrived),
			report.Lost:          float64(a.freshSent - cameBefore - arrived),
		},
		Latencies: map[string]report.Distribution{latencyAnswer: answer.distribution(), latencyArrival: a.arrival.Load().distribution()},
	}
	a.session.addRound(r)
	return errors.Join(err, ctx.Err())
}

// arrivalWait is the time after which an accepted send counts as lost.
const arrivalWait = time.Minute

// freshSenders bounds the concurrent fresh sends.
const freshSenders = 64

func (a *aftermath) sendFresh(h *fasthttp.HostClient, at moment) bool {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.SetRequestURI(a.engine.url + "/v1/send")
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+a.engine.keys[0])
	req.SetBodyString(fmt.Sprintf(`{"target":"http://%s/fresh","body":"%d"}`, a.target.addr(1), int64(at)))
	return h.Do(req, resp) == nil && resp.StatusCode() == fasthttp.StatusAccepted
}
