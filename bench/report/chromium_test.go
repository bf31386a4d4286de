package report

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
)

// inspectorPage is a page that loads each report in a frame and lists its layout faults. The reports
// themselves allow no scripts.
const inspectorPage = `<!doctype html><meta charset="utf-8"><title>looking</title>
<pre id="found"></pre>
<script>
const views = %s, looks = [];

function view({Name, Width}) {
  return new Promise((done) => {
    const frame = document.createElement('iframe');
    frame.style = 'border:0;height:1200px;width:' + Width + 'px';
    frame.src = '/page/' + Name;
    frame.onload = () => { looks.push({Name, Width, ...look(frame.contentDocument)}); frame.remove(); done(); };
    document.body.append(frame);
  });
}

function look(page) {
  const found = [], root = page.documentElement, plots = page.querySelectorAll('svg.plot');
  if (root.scrollWidth > root.clientWidth) {
    found.push('the page is ' + root.scrollWidth + ' wide in a window of ' + root.clientWidth);
  }
  for (const svg of plots) {
    const box = svg.getBoundingClientRect(), name = svg.querySelector('title').textContent;
    if (!(box.width > 100 && box.height > 40)) found.push(name + ': ' + box.width + ' by ' + box.height);
    const texts = [...svg.querySelectorAll('text')].map(t => [t.textContent, t.getBoundingClientRect()]);
    texts.forEach(([text, at], i) => {
      if (at.left < box.left - 2 || at.right > box.right + 2 || at.top < box.top - 2 || at.bottom > box.bottom + 2) {
        found.push(name + ': "' + text + '" is cut off');
      }
      for (const [other, there] of texts.slice(i + 1)) {
        if (!apart(at, there)) found.push(name + ': "' + text + '" and "' + other + '" overlap');
      }
    });
  }
  return {Found: found, Plots: plots.length};
}

// Text boxes have padding above and below.
function apart(a, b) {
  return a.right <= b.left + 1 || b.right <= a.left + 1 || a.bottom <= b.top + 3 || b.bottom <= a.top + 3;
}

addEventListener('load', async () => {
  for (const v of views) await view(v);
  document.getElementById('found').textContent = JSON.stringify(looks);
});
</script>`

// inspection holds the faults of one page at one window width.
type inspection struct {
	Name  string
	Width int
	Found []string
	Plots int
}

// No text overflows, is cut off or overlaps, at desktop and at phone width.
func TestHTMLInChromium(t *testing.T) {
	harnesstest.Long(t)
	browser := findBrowser(t)
	pages := pages()
	var views []inspection
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		views = append(views, inspection{Name: name, Width: 1280}, inspection{Name: name, Width: 420})
	}
	list, err := json.Marshal(views)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /look", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, inspectorPage, list) })
	mux.HandleFunc("GET /favicon.ico", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	mux.HandleFunc("GET /page/{name}", func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		if err := pages[req.PathValue("name")].WriteHTML(w); err != nil {
			t.Error(err)
		}
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	looks := inspect(t, browser, server.URL+"/look")
	if len(looks) != len(views) {
		t.Errorf("%d of %d views were inspected", len(looks), len(views))
	}
	for _, l := range looks {
		for _, text := range l.Found {
			t.Errorf("%s, %d wide: %s", l.Name, l.Width, text)
		}
		if want := strings.Count(pageOf(t, pages[l.Name]), `<svg class="plot"`); l.Plots != want {
			t.Errorf("%s, %d wide: %d plots, want %d", l.Name, l.Width, l.Plots, want)
		}
	}
}

// findBrowser returns the command of a browser that takes Chromium's flags.
func findBrowser(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"chromium", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	harnesstest.Need(t, "chromium")
	return ""
}

// inspect opens the inspector page and returns its results. Console messages fail the test.
func inspect(t *testing.T, browser, url string) []inspection {
	t.Helper()
	// The timeout only stops a browser that hangs.
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	args := []string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--user-data-dir=" + t.TempDir(),
		"--window-size=1400,1300", "--enable-logging=stderr", "--virtual-time-budget=100000", "--dump-dom",
		// Disable background requests to other machines.
		"--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // required for root
	}
	cmd := exec.CommandContext(ctx, browser, append(args, url)...)
	var dom, log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &dom, &log
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v\n%s", err, log.String())
	}
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "CONSOLE") {
			t.Errorf("browser console: %s", line)
		}
	}
	_, rest, _ := strings.Cut(dom.String(), `<pre id="found">`)
	text, _, _ := strings.Cut(rest, "</pre>")
	var looks []inspection
	if err := json.Unmarshal([]byte(html.UnescapeString(text)), &looks); err != nil {
		t.Fatalf("cannot parse the results %q: %v\n%s", text, err, log.String())
	}
	return looks
}
