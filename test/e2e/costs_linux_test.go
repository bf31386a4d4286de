package e2e

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/svixuser"
)

// cpuOf returns the CPU time of a process and of its living descendants.
func cpuOf(pid string) (used time.Duration) {
	threads, _ := filepath.Glob("/proc/" + pid + "/task/*")
	for _, thread := range threads {
		stat, _ := os.ReadFile(thread + "/schedstat") // empty if the thread has ended
		ns, _, _ := strings.Cut(string(stat), " ")
		n, _ := strconv.ParseInt(ns, 10, 64)
		children, _ := os.ReadFile(thread + "/children")
		used += time.Duration(n)
		for child := range strings.FieldsSeq(string(children)) {
			used += cpuOf(child)
		}
	}
	return used
}

// A costCase is one way to use the server. Its body has the verbs of the receiver's URL and of a payload.
// In its path, URL stands for the receiver's.
type costCase struct {
	name, path, body string
	attempts         int // that one request causes
	setUp            func(b *testing.B, c *tenant, url string)
}

// prepare makes a request under /api/v1, which must succeed.
func prepare(b *testing.B, c *tenant, method, path, body string) {
	resp, text, err := exchange(b.Context(), c.w.client, method, c.w.server.URL+"/api/v1"+path, c.key, body, jsonContent)
	if err != nil || resp.StatusCode >= 300 {
		b.Fatalf("%s %s: %s: %v", method, path, text, err)
	}
}

// withEndpoints creates an application whose endpoints have more members, and changes the first with requests: a method, a path and a body.
func withEndpoints(n int, members func(i int) string, requests ...string) func(*testing.B, *tenant, string) {
	return func(b *testing.B, c *tenant, url string) {
		prepare(b, c, "POST", "/app", `{"name":"a","uid":"a"}`)
		for i := range n {
			prepare(b, c, "POST", "/app/a/endpoint", fmt.Sprintf(`{"url":%q,"uid":"e%d"%s}`, url, i, members(i)))
		}
		for _, request := range requests {
			words := strings.SplitN(request, " ", 3)
			prepare(b, c, words[0], "/app/a/endpoint/e0"+words[1], words[2])
		}
	}
}

func withWildcards(b *testing.B, c *tenant, url string) {
	groups := []string{"user", "invoice", "refund", "order"}
	for _, group := range groups {
		prepare(b, c, "POST", "/event-type", `{"name":"`+group+`.paid","description":"x"}`)
	}
	withEndpoints(1000, func(i int) string {
		if i == 0 {
			return `,"filterTypes":["order.*"]`
		}
		return `,"filterTypes":["user.*","invoice.*","refund.*"]`
	})(b, c, url)
}

func costCases() []costCase {
	const send, message = `{"target":%[1]q,"sign":true,"body":%[2]s`, `{"eventType":"order.paid","payload":%[2]s}`
	const messages = "/api/v1/app/a/msg"
	none := func(int) string { return "" }
	script := `PATCH /transformation {"enabled":true,"code":"function handler(w) { delete w.payload.id; return w }"}`
	return []costCase{
		{"signed send", "/v1/send", send + "}", 1, nil},
		{"batch of 20", "/v1/send/batch", "[" + strings.Repeat(send+"},", 19) + send + "}]", 20, nil},
		{"one ordering key", "/v1/send", send + `,"ordering_key":"k"}`, 1, nil},
		{"publish", "/v2/publish/URL", "%[2]s", 1, nil},
		{"refusal", "/v1/send", send + `,"unknown":1}`, 0, nil},
		{"25 failed attempts", "/v1/send", strings.Replace(send, "%[1]q", `"%[1]s/down"`, 1) + `,"delivery":{"backoff":"fixed","base_delay_ms":100}}`, 25, nil},
		{"message", messages, message, 1, withEndpoints(1, none)},
		{"message to 100 endpoints", messages, message, 100, withEndpoints(100, none)},
		{"wildcards of 1000 endpoints", messages, message, 1, withWildcards},
		{"filter", messages, message, 1, withEndpoints(1, none, `PUT /filter {"filter":{"data":{"total":{"$gte":100}}}}`)},
		{"script", messages, message, 1, withEndpoints(1, none, script)},
	}
}

func orderPayload(random *rand.Rand, bytes int) string {
	var items []string
	for range bytes / 90 {
		items = append(items, fmt.Sprintf(`{"id":"li_%016x","sku":"%08X","quantity":%d,"price":%d,"currency":"EUR"}`, random.Uint64(), random.Uint32(), random.IntN(9), random.IntN(999)))
	}
	return fmt.Sprintf(`{"id":"evt_%x","items":[%s],"total":250}`, random.Uint32(), strings.Join(items, ","))
}

// measure returns a new server's CPU time for an attempt, or for a refusal, at 1,000 of them a second.
func (k *costCase) measure(b *testing.B, payloadBytes int) time.Duration {
	const units, width = 2000, 16
	var arrived atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		arrived.Add(1)
	}))
	defer receiver.Close()
	w := startWorld(b, "--dev", "--breaker-failures", "0", svixuser.Retries("1h"))
	defer w.server.Kill()
	c := w.tenant(b, "shop")
	if k.setUp != nil {
		k.setUp(b, c, receiver.URL)
	}
	url := w.server.URL + strings.Replace(k.path, "URL", receiver.URL, 1)
	random, each := rand.New(rand.NewPCG(1, 2)), max(k.attempts, 1)
	play := func(requests int) {
		wave := min(max(width/each, 1), requests)
		want, tick := arrived.Load()+int64(requests/wave*wave*k.attempts), time.NewTicker(time.Duration(wave*each)*time.Millisecond)
		defer tick.Stop()
		for range requests / wave {
			<-tick.C
			var senders sync.WaitGroup
			for range wave {
				body := fmt.Sprintf(k.body, receiver.URL, orderPayload(random, payloadBytes))
				senders.Go(func() {
					resp, text, err := exchange(b.Context(), w.client, "POST", url, c.key, body, jsonContent)
					if err != nil || (resp.StatusCode < 300) != (k.attempts > 0) {
						b.Errorf("%s: %v", text, err)
					}
				})
			}
			senders.Wait()
		}
		until(b, "the attempts are made", func() (bool, string) { return arrived.Load() >= want || b.Failed(), fmt.Sprint(arrived.Load()) })
	}
	play(units / each / 5)
	pid := strconv.Itoa(w.server.Process.PID())
	before := cpuOf(pid)
	play(units / each)
	return (cpuOf(pid) - before) / units
}

// BenchmarkFeatureCost reports what a feature costs the server, in signed sends of the same payload.
func BenchmarkFeatureCost(b *testing.B) {
	if flag.Lookup("test.bench").Value.String() == "." {
		b.Skip("too slow for a run of all benchmarks: use -bench FeatureCost")
	}
	cases := costCases()
	for _, payloadBytes := range []int{300, 10_000} {
		var sends []time.Duration
		for _, k := range cases[1:] {
			b.Run(fmt.Sprint(payloadBytes, " B/", k.name), func(b *testing.B) {
				sends = append(sends, cases[0].measure(b, payloadBytes))
				send, cost := slices.Sorted(slices.Values(sends))[len(sends)/2], k.measure(b, payloadBytes)
				b.ReportMetric(float64(cost), "ns/op")
				b.ReportMetric(float64(cost)/float64(send), "sends")
			})
		}
	}
}
