package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestExportThatIsCutOffPrintsTheCommandThatAppendsTheRest(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--dev")
	key, target := s.devKey(), startReceiver(t, func(http.ResponseWriter, *http.Request) {}).URL()
	shop := s.at(key)
	for _, label := range []string{"orders", "other", "orders", "orders"} {
		shop.final(t, shop.queue(t, target, `"labels":["`+label+`"]`))
	}
	cutting := startReceiver(t, func(w http.ResponseWriter, r *http.Request) {
		_, whole := s.request(http.MethodGet, r.URL.RequestURI(), key, "")
		w.Header().Set("Content-Type", "application/x-ndjson")
		io.WriteString(w, whole[:strings.Index(whole, "\n")+20])
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	run := func(url string, args ...string) processResult {
		return runProcess(t, []string{"HAREPOST_URL=" + url, "HAREPOST_API_KEY=" + key}, args...)
	}
	export := []string{"deliveries", "export", "--ended-since", "1h", "--label", "orders"}
	first := run(cutting.URL(), export...)
	_, command, _ := strings.Cut(first.Stderr, "To append the rest, run: harepost ")
	command, _, _ = strings.Cut(command, "\n")
	if first.Status == exitOK || command == "" {
		t.Fatalf("status %d\n%s", first.Status, first.Stderr)
	}
	rest, whole := run(s.URL, strings.Fields(command)...), run(s.URL, export...)
	must.Equal(t, "the status of the rest", rest.Status, exitOK)
	must.Equal(t, "the lines", strings.Count(whole.Stdout, "\n"), 3)
	must.Equal(t, "both parts", first.Stdout+rest.Stdout, whole.Stdout)
}
