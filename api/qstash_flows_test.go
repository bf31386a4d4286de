package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

// flowText returns the named fields of a flow control key.
func (s *testServer) flowText(key, name string, fields ...string) (text string) {
	s.t.Helper()
	flow := s.do("GET", "/v2/flowControl/"+name, key, "").want(200)
	for _, field := range fields {
		text += fmt.Sprint(flow[field], " ")
	}
	return text
}

func TestFlowControlCountsPausesAndResets(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	r := startReceiver(t, 200)
	s.do("GET", "/v2/flowControl/shop", key, "").refused(404, "shop")
	for range 3 {
		s.publish(key, r.url, "{}", "Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: parallelism=5, rate=2, period=1d")
	}
	awaitFlow := func(want string) {
		t.Helper()
		eventually(t, "the flow is "+want, func() bool {
			return s.flowText(key, "shop", "waitListSize", "parallelismMax", "parallelismCount", "rateMax", "rateCount", "ratePeriod", "isPaused") == want
		})
	}
	awaitFlow("1 5 0 2 2 86400 false ")
	quota := s.do("GET", "/v1/destinations/flow:shop", key, "").want(200)["data"].([]any)[0].(map[string]any)["quota"].(map[string]any)
	start, _ := time.Parse(time.RFC3339, quota["period_started_at"].(string))
	if got := s.do("GET", "/v2/flowControl/shop", key, "").want(200)["ratePeriodStart"]; got != float64(start.Unix()) || quota["used"] != 2.0 {
		t.Errorf("the period starts at %v, and /v1 has %v", got, quota)
	}
	s.do("POST", "/v2/flowControl/shop/pause", key, "").want(200)
	s.do("POST", "/v2/flowControl/shop/resetRate", key, "").want(200)
	awaitFlow("1 5 0 2 0 86400 true ")
	s.do("POST", "/v2/flowControl/shop/resume", key, "").want(200)
	awaitFlow("0 5 0 2 1 86400 false ")
	s.do("POST", "/v2/flowControl/a%2Fb/pause", key, "").want(200)
	if list := s.do("GET", "/v2/flowControl", key, "").body; !strings.HasPrefix(list, `[{"flowControlKey":"a/b",`) || strings.Count(list, "flowControlKey") != 2 {
		t.Errorf("the list is %s", list)
	}
	if got := s.do("GET", "/v2/globalParallelism", key, "").body; got != `{"parallelismMax":8192,"parallelismCount":0}` {
		t.Errorf("the global parallelism is %s", got)
	}
}

func TestWaitListHasNoRunningMessageAlsoOnDisk(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	finish := make(chan struct{})
	r := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-finish }))
	defer r.Close()
	defer close(finish)
	for range 5 {
		s.publish(key, r.URL, "{}", "Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: parallelism=3")
	}
	counts := func() string { return s.flowText(key, "shop", "waitListSize", "parallelismCount") }
	eventually(t, "three messages run", func() bool { return counts() == "2 3 " })

	last := s.publish(key, r.URL, "{}", "Upstash-Flow-Control-Key: shop")
	s.do("POST", "/v1/deliveries/"+last+"/cancel", key, "").want(200) // writes all older deliveries to disk
	must.Equal(t, "pending on disk", s.do("GET", "/v1/destinations/flow:shop", key, "").want(200)["data"].([]any)[0].(map[string]any)["pending"], 5.0)
	must.Equal(t, "the waiting and the running messages", counts(), "2 3 ")
}

func TestPinnedFlowLimitsOutrankMessages(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const flow = "/v2/flowControl/shop/"
	publishAndWant := func(want string) {
		t.Helper()
		s.publish(key, "http://127.0.0.1:9999/", "{}", inAnHour, "Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: parallelism=5, rate=10, period=1m")
		if got := s.flowText(key, "shop", "parallelismMax", "rateMax", "ratePeriod", "isPinnedParallelism", "isPinnedRate"); got != want {
			t.Errorf("the flow is %s, want %s", got, want)
		}
	}
	for path, words := range map[string]string{
		"pin": "nothing to pin", "pin?period=5": "no rate", "pin?rate=x": "rate", "pin?parallelism=10001": "10000",
		"unpin": "nothing to unpin", "unpin?rate=maybe": "true or false",
	} {
		s.do("POST", flow+path, key, "").refused(400, words)
	}
	publishAndWant("5 10 60 false false ")
	s.do("POST", flow+"pin?parallelism=3&rate=20", key, "").want(200)
	publishAndWant("3 20 60 true true ")
	s.do("POST", flow+"pin?period=120", key, "").want(200)
	if got := s.do("POST", flow+"unpin?parallelism=true&rate=false", key, "").want(200)["parallelismMax"]; got != 3.0 {
		t.Errorf("the parallelism is %v before the next message, want 3", got)
	}
	publishAndWant("5 20 120 false true ")
	s.do("POST", flow+"unpin?rate=true", key, "").want(200)
	publishAndWant("5 10 60 false false ")
}
