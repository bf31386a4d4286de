package dispatch

import (
	"strconv"
	"testing"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/transport"
)

func TestCustomersRefusedHostsDoNotFloodTheLog(t *testing.T) {
	var r Refusals
	var lines int64
	for i := range 4 * maxRefusedHosts {
		if r.due(1, refusedHost{name: strconv.Itoa(i), restricted: true}, coretest.Start) {
			lines++
		}
	}
	if lines != refusalLines.Burst {
		t.Errorf("%d lines, want %d", lines, refusalLines.Burst)
	}
	if !r.due(1, refusedHost{name: "company"}, coretest.Start) || !r.due(2, refusedHost{name: "neighbour", restricted: true}, coretest.Start) {
		t.Error("the refusals of the company or of another account are not logged")
	}
	if !r.due(1, refusedHost{name: "0", restricted: true, cause: "proxy"}, coretest.Start) {
		t.Error("the guard's refusals keep the proxy's out of the log")
	}
}

func TestProxysWholeReasonIsOnlyForTrustedAccounts(t *testing.T) {
	r := Refusals{Core: coretest.New(t), Trusted: func(a account.ID) bool { return a == 1 }}
	res := &transport.Result{Code: transport.CodeConnectionRefused, Detail: "*** denied", ProxyDetail: "10.0.0.1 denied"}
	for a, want := range map[uint64]string{1: res.ProxyDetail, 2: res.Detail} {
		if got := r.explainProxy(&delivery.Record{Account: a}, &delivery.Target{Host: "a.example"}, res); got != "connection_refused: "+want {
			t.Errorf("account %d reads %q", a, got)
		}
	}
}
