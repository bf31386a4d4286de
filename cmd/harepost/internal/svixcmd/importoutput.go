package svixcmd

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/sviximport"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// retryNoticeInterval limits the notices about retries, because all workers meet the same failure.
const retryNoticeInterval = 5 * time.Second

// An importProgress shows a running import. Svix's lists have no totals, so it has no bar.
type importProgress struct {
	mu         sync.Mutex // guards all fields
	w          io.Writer
	line       *terminal.StatusLine
	lastNotice time.Time
}

func newImportProgress(w io.Writer) *importProgress {
	return &importProgress{w: w, line: terminal.NewStatusLine(w, time.Now())}
}

func (p *importProgress) show(t sviximport.Totals) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.line.Show("", fmt.Sprintf("import: %s, %s and %s so far",
		phrase.Plural(t.EventTypes.Sum(), "event type", "event types"),
		phrase.Plural(t.Apps.Sum(), "application", "applications"),
		phrase.Plural(t.Endpoints.Sum(), "endpoint", "endpoints")), time.Now())
}

func (p *importProgress) showRetry(server string, err error, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastNotice) >= retryNoticeInterval {
		p.lastNotice = time.Now()
		p.line.Erase()
		fmt.Fprintf(p.w, "%s: %s; retrying in %s\n", server, terminal.Printable(err.Error()), phrase.Duration(wait))
	}
}

func (c *importSvixCmd) printSummary(sh *terminal.Shell, s sviximport.Summary) {
	p := terminal.PainterFor(sh.Out)
	sviximport.PrintProblems(sh, s.Problems)
	t := terminal.NewTable("OBJECTS", "COPIED", "KEPT", "FAILED")
	add := func(name string, n sviximport.Counts) {
		t.Add(cell(name), cell(phrase.Count(n.Copied)), cell(phrase.Count(n.Kept)), cell(phrase.Count(n.Failed)))
	}
	add("event types", s.EventTypes)
	add("applications", s.Apps)
	add("endpoints", s.Endpoints)
	t.Write(sh.Out, p, "")
	if s.Endpoints.Copied > 0 && !c.TrustURLs {
		fmt.Fprintln(sh.Err, "Without --trust-urls, the copied endpoints reach only public addresses.")
	}
	switch {
	case s.DryRun:
		fmt.Fprintln(sh.Err, "This was a dry run: nothing was written.")
	case !s.Finished:
		fmt.Fprintln(sh.Err, "The import stopped early. Run the same command again to finish it.")
	case !c.Overwrite && s.EventTypes.Kept+s.Apps.Kept+s.Endpoints.Kept > 0:
		fmt.Fprintln(sh.Err, "Kept objects were already in Harepost. To copy later changes to them, use --overwrite.")
	}
}
