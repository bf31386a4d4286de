package commands

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// A batchAPI accepts every send in batches of a limited size.
type batchAPI struct {
	maxBytes int
	mu       sync.Mutex
	bodies   []string
}

func (a *batchAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if len(body) > a.maxBytes {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		io.WriteString(w, `{"error":"request body is too large","detail":"it may have so many bytes"}`)
		return
	}
	a.mu.Lock()
	a.bodies = append(a.bodies, string(body))
	a.mu.Unlock()
	results := make([]string, bytes.Count(body, []byte("\n")))
	for i := range results {
		results[i] = `{"queue_id":"hr_1","status":"queued"}`
	}
	w.WriteHeader(http.StatusAccepted)
	fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
}

// sendBatchFile runs `harepost send --batch` on in and returns the sends that the API accepted.
func sendBatchFile(t *testing.T, api *batchAPI, in io.Reader, args ...string) (status int, sent, stdout, stderr string) {
	t.Helper()
	server := httptest.NewServer(cmdtest.AsHarepost(api))
	defer server.Close()
	var out, errs bytes.Buffer
	status = run(&terminal.Shell{Ctx: t.Context(), In: in, Out: &out, Err: &errs}, append([]string{"send", "--batch", "-", "--url", server.URL, "--api-key", "hp_live_test"}, args...))
	return status, strings.Join(api.bodies, ""), out.String(), errs.String()
}

// The lines before a read error are sent, and the last of them is named. A line that the error cuts
// off is not sent.
func TestSendBatchSendsLinesBeforeReadError(t *testing.T) {
	t.Parallel()
	whole := "{\"target\":\"https://a.example/\"}\n\n{\"target\":\"https://b.example/\"}\n"
	broken := io.MultiReader(strings.NewReader(whole+`{"target":"https://c.example/"}`), iotest.ErrReader(errors.New("input/output error")))
	status, sent, _, stderr := sendBatchFile(t, &batchAPI{maxBytes: 1 << 20}, broken)
	if want := strings.Replace(whole, "\n\n", "\n", 1); sent != want || status != exit.Failed {
		t.Errorf("status %d, sent %q, want %q", status, sent, want)
	}
	for _, want := range []string{"accepted 2, ", "line 4: input/output error", "everything up to line 3 was sent"} {
		if !strings.Contains(stderr, want) {
			t.Errorf("%q is not in\n%s", want, stderr)
		}
	}
	_, sent, _, stderr = sendBatchFile(t, &batchAPI{}, iotest.ErrReader(errors.New("input/output error")))
	if sent != "" || !strings.Contains(stderr, "nothing was sent") {
		t.Errorf("sent %q\n%s", sent, stderr)
	}
}

func TestSendBatchRefusesTooLargeLineAlone(t *testing.T) {
	t.Parallel()
	line := func(n int) string { return `{"target":"https://a.example/","body":"` + strings.Repeat("x", n) + `"}` }
	f := func(name string, limit, size int, wants ...string) {
		t.Helper()
		api := &batchAPI{maxBytes: limit}
		text := strings.Join([]string{line(1), line(2), line(size), line(3), line(4)}, "\n") // the last has no newline
		status, sent, stdout, stderr := sendBatchFile(t, api, strings.NewReader(text), "--json")
		if want := strings.Join([]string{line(1), line(2), line(3), line(4), ""}, "\n"); sent != want || status != exit.Refused {
			t.Errorf("%s: status %d, sent %d bytes, want %d\n%s", name, status, len(sent), len(want), stderr)
		}
		if !strings.Contains(stderr, "accepted 4, duplicates 0, refused 1") {
			t.Errorf("%s: %s", name, stderr)
		}
		refused := 0
		for text := range strings.Lines(stdout) {
			if !strings.Contains(text, `"error":`) {
				continue
			}
			refused++
			var outcome struct {
				Line   int
				Result struct {
					Detail string
					Status int
				}
			}
			if err := json.Unmarshal([]byte(text), &outcome); err != nil || outcome.Line != 3 ||
				outcome.Result.Status != http.StatusRequestEntityTooLarge || outcome.Result.Detail == "" {
				t.Errorf("%s: %v in %s", name, err, text)
			}
		}
		if refused != 1 {
			t.Errorf("%s: %d refused:\n%s", name, refused, stdout)
		}
	}
	f("larger than a request of ours", 5<<20, 6<<20)
	f("above a proxy's limit", 1<<20, 2<<20)
	f("above the line length limit", 5<<20, batchfile.MaxSendBytes)
}

// Lines are not combined into a request that exceeds the size limit.
func TestSendBatchLimitsRequestSize(t *testing.T) {
	t.Parallel()
	line := `{"target":"https://a.example/","body":"` + strings.Repeat("x", batchfile.MaxRequestBytes*3/4) + "\"}\n"
	api := &batchAPI{maxBytes: batchfile.MaxRequestBytes}
	status, sent, _, stderr := sendBatchFile(t, api, strings.NewReader(strings.Repeat(line, 3)))
	if status != exit.OK || sent != strings.Repeat(line, 3) || len(api.bodies) != 3 {
		t.Errorf("status %d, %d bytes in %d requests\n%s", status, len(sent), len(api.bodies), stderr)
	}
}

// The command stops when the server is full, and prints an error shared by many lines once.
func TestSendBatchEndsWhenServerIsFull(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		n := requests.Add(1)
		var results []string
		for i := range bytes.Count(body, []byte("\n")) {
			if n == 1 || i < 98 {
				results = append(results, `{"queue_id":"hr_1","status":"queued"}`)
			} else {
				results = append(results, `{"error":"storage limit reached","detail":"nothing was accepted","status":507,"retry_after":10}`)
			}
		}
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	})))
	defer server.Close()
	var out, errs bytes.Buffer
	in := strings.NewReader(strings.Repeat("{}\n", 10*batchfile.MaxRequestSends))
	status := run(&terminal.Shell{Ctx: t.Context(), In: in, Out: &out, Err: &errs}, []string{"send", "--batch", "-", "--url", server.URL, "--api-key", "hp_live_test"})
	if status != exit.Temporary || requests.Load() != 2 {
		t.Errorf("status %d after %d requests", status, requests.Load())
	}
	want := `line 1099: storage limit reached: nothing was accepted
line 1100: storage limit reached: nothing was accepted
line 1101: storage limit reached: nothing was accepted
899 more from line 1102 to 2000: storage limit reached: nothing was accepted
accepted 1,098, duplicates 0, refused 902
harepost: stopped: the server is temporarily refusing sends; resume with line 1099 in 10s
`
	if errs.String() != want {
		t.Errorf("stderr\n%s, want\n%s", errs.String(), want)
	}
}

// Without a response, the lines that may have been accepted are named.
func TestSendBatchNamesLinesWithoutResponse(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		results := strings.Repeat(`,{"queue_id":"hr_1","status":"queued"}`, bytes.Count(body, []byte("\n")))
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, `{"results":[%s]}`, results[1:])
	})))
	defer server.Close()
	var errs bytes.Buffer
	in := strings.NewReader(strings.Repeat("{}\n", 3*batchfile.MaxRequestSends))
	status := run(&terminal.Shell{Ctx: t.Context(), In: in, Out: io.Discard, Err: &errs}, []string{"send", "--batch", "-", "--url", server.URL, "--api-key", "hp_live_test"})
	for _, want := range []string{"lines 1001 to 2000: no response", "everything up to line 1000 was sent, and these lines may or may not have been accepted"} {
		if status != exit.Temporary || requests.Load() != 2 || !strings.Contains(errs.String(), want) {
			t.Errorf("status %d after %d requests, %q is not in\n%s", status, requests.Load(), want, errs.String())
		}
	}
}

// Warnings are shown with the line number of their send. Multi-line sends keep their bytes.
func TestSendBatchShowsWarnings(t *testing.T) {
	t.Parallel()
	var bodies []string
	server := httptest.NewServer(cmdtest.AsHarepost(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		bodies = append(bodies, r.Header.Get("Content-Type")+" "+string(text))
		var sends []map[string]any
		if json.Unmarshal(text, &sends) != nil {
			for line := range strings.Lines(string(text)) {
				sends = append(sends, nil)
				json.Unmarshal([]byte(line), &sends[len(sends)-1])
			}
		}
		results := make([]string, len(sends))
		for i, s := range sends {
			results[i] = `{"queue_id":"hr_1","status":"queued"}`
			if s["bdy"] != nil {
				results[i] = `{"queue_id":"hr_1","status":"queued","warnings":["unknown field \"bdy\" ignored"]}`
			}
		}
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	})))
	defer server.Close()
	f := func(text, sent, printed string) {
		t.Helper()
		bodies = nil
		var out, errs strings.Builder
		status := run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(text), Out: &out, Err: &errs},
			[]string{"send", "--batch", "-", "--url", server.URL, "--api-key", "k"})
		if status != exit.OK || errs.String() != printed || !slices.Equal(bodies, []string{sent}) {
			t.Errorf("status %d, sent %q, stderr\n%s", status, bodies, errs.String())
		}
	}
	const typo = `{"bdy":1}`
	f("{}\n"+typo+"\n", "application/x-ndjson {}\n"+typo+"\n",
		"line 2: warning: unknown field \"bdy\" ignored\naccepted 2, duplicates 0, refused 0\n")
	f("[\n{\n\"bdy\": 1\n},"+strings.Repeat(typo+",\n", 4)+"{}]", "application/json [{\n\"bdy\": 1\n}\n"+strings.Repeat(","+typo+"\n", 4)+",{}\n]",
		"item 1 (line 2): warning: unknown field \"bdy\" ignored\nitem 2 (line 4): warning: unknown field \"bdy\" ignored\n"+
			"item 3 (line 5): warning: unknown field \"bdy\" ignored\n2 more from item 4 (line 6) to 5: warning: unknown field \"bdy\" ignored\n"+
			"accepted 6, duplicates 0, refused 0\n")
}
