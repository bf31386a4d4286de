package transport

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestQuickResponseIsClassifiedByItsStatus(t *testing.T) {
	for want, statuses := range map[Failure][]int{
		MayHaveWorked: {301, 302, 303, 307},
		Unavailable:   {429, 502, 503, 504},
		OtherFailure:  {200, 404, 408, 500, 501},
	} {
		for _, status := range statuses {
			res := do(open(t), to(receiver(t, responding(always(reply(status, "")))), "POST", "/", "{}"))
			must.Equal(t, fmt.Sprint("the failure of a ", status), res.Failure, want)
		}
	}
}

func TestFailureWithoutAResponseIsClassifiedByWhatTheReceiverHasTaken(t *testing.T) {
	job := func(serve func(net.Conn)) *Request { return to(receiver(t, serve), "POST", "/", "{}") }
	hangUp := func(net.Conn) {}
	must.Equal(t, "no handshake", do(open(t), overTLS(job(hangUp))).Failure, Unavailable)
	must.Equal(t, "a close after the request", do(open(t), job(afterRequest(hangUp))).Failure, OtherFailure)
	must.Equal(t, "a timeout after the request", timeOut(t, open(t), job(discard), faultTimeoutRead).Failure, MayHaveWorked)

	unread := job(func(net.Conn) { <-t.Context().Done() })
	unread.Body = make([]byte, 32<<20)
	must.Equal(t, "a timeout inside the request", timeOut(t, open(t), unread, faultTimeoutWrite).Failure, OtherFailure)
}

func TestAnyFailureAfterALongWaitMayHaveDoneTheWork(t *testing.T) {
	for name, c := range map[string]struct {
		res   Result
		fault *fault
		want  Failure
	}{
		"a gateway's timeout":        {Result{Status: 504, Latency: lateFailure}, nil, MayHaveWorked},
		"a slow crash":               {Result{Status: 500, Latency: time.Minute}, nil, MayHaveWorked},
		"a slow reset":               {Result{Latency: lateFailure}, faultReset, MayHaveWorked},
		"no slot for a slow job":     {Result{Latency: longTimeout}, faultInterrupted, MayHaveWorked},
		"just too quick":             {Result{Status: 504, Latency: lateFailure - time.Millisecond}, nil, Unavailable},
		"quick after a slow connect": {Result{Status: 503, Latency: 15 * time.Second, Timing: Timing{Connect: 15 * time.Second}}, nil, Unavailable},
		"a request that is not read": {Result{Latency: longTimeout}, faultTimeoutWrite, OtherFailure},
	} {
		c.res.Connected = true
		must.Equal(t, name, failureOf(&c.res, c.fault), c.want)
	}
	must.Equal(t, "a connect that times out", failureOf(&Result{Latency: longTimeout}, faultTimeoutConnect), Unavailable)
}
