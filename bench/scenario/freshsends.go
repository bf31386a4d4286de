package scenario

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// withFreshSends makes fresh sends at a constant rate while work runs, and records them as a round.
func (a *deadLetterRun) withFreshSends(ctx context.Context, at report.Load, work func(context.Context) error) error {
	a.arrival.Store(histogram.NewRecorder())
	responses := histogram.NewRecorder()
	h := &fasthttp.HostClient{Addr: strings.TrimPrefix(a.engine.URL, "http://"), MaxConns: freshSenders, MaxIdemponentCallAttempts: 1}
	defer h.CloseIdleConnections()
	stop := make(chan struct{})
	began, due := clock.Now(), load.PaceUntil(float64(a.o.FreshRate), stop)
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
				responses.Record(uint32(at), clock.Now().Sub(at))
			}
		})
	}
	err := work(ctx)
	close(stop)
	sending.Wait()
	took := clock.Now().Sub(began)
	// Deliveries still in flight belong to this phase.
	cameBefore := a.freshSent
	a.freshSent += accepted.Load()
	waitCtx, cancel := context.WithTimeout(ctx, arrivalWait)
	defer cancel()
	_ = a.until(waitCtx, "fresh sends have arrived", func() (bool, error) { // a timeout shows as lost sends
		return a.freshArrived.Load() >= a.freshSent, nil
	})
	arrived := a.freshArrived.Load() - cameBefore
	r := report.Round{
		System: report.Engine, Load: at, Number: 1,
		Values: map[string]float64{
			report.Accepted:      float64(accepted.Load()),
			report.AcceptedRate:  bench.PerSecond(uint64(accepted.Load()), took),
			report.DeliveredRate: bench.PerSecond(uint64(arrived), took),
			report.Failed:        float64(failed.Load()),
			report.Arrived:       float64(arrived),
			report.Lost:          float64(a.freshSent - cameBefore - arrived),
		},
		Latencies: map[string]report.Distribution{bench.LatencyResponse: responses.Distribution(), bench.LatencyArrival: a.arrival.Load().Distribution()},
	}
	if err != nil || ctx.Err() != nil {
		bench.MarkIncomplete(&r)
	}
	a.session.AddRound(r)
	return errors.Join(err, ctx.Err())
}

// arrivalWait is the time after which an accepted send counts as lost.
const arrivalWait = time.Minute

// freshSenders bounds the concurrent fresh sends.
const freshSenders = 64

func (a *deadLetterRun) sendFresh(h *fasthttp.HostClient, at clock.Moment) bool {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.SetRequestURI(a.engine.URL + "/v1/send")
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+a.engine.Keys[0])
	req.SetBodyString(fmt.Sprintf(`{"target":"http://%s/fresh","body":%d}`, a.target.Addr(1), int64(at)))
	return h.Do(req, resp) == nil && resp.StatusCode() == fasthttp.StatusAccepted
}
