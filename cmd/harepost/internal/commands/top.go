package commands

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

// TopCmd implements "harepost top".
type TopCmd struct {
	accountOrAdminFlags `embed:""`
	Interval            time.Duration `name:"interval" default:"1s" help:"Refresh interval, at least 100ms."`
	Rows                int           `name:"rows" placeholder:"N" help:"Number of destinations to show, 1 to 100. Default: fit the terminal, or 20."`
	URLs                bool          `name:"urls" help:"Also show each destination's URLs and their state."`
	Once                bool          `name:"once" help:"Print one snapshot and exit."`
}

// Help returns the text that kong shows below the usage line.
func (c *TopCmd) Help() string {
	return `Press q or Ctrl-C to quit. If the output is not a terminal, each refresh is appended.

Columns:

    PENDING    deliveries that are not finished
    OLDEST     how long the oldest due delivery has waited
    IN FLIGHT  concurrent attempts, and their current limit
    STATE      why deliveries are waiting, if any are
    OK         successful attempts in the last minute
    P50, P99   latency of attempts`
}

// minInterval keeps a typo from flooding the server with requests.
const minInterval = 100 * time.Millisecond

// Validate rejects out-of-range and conflicting flags.
func (c *TopCmd) Validate() error {
	switch {
	case c.Interval < minInterval:
		return fmt.Errorf("--interval must be at least %s, not %s", minInterval, c.Interval)
	case c.Rows < 0 || c.Rows > client.MaxPage:
		return fmt.Errorf("--rows must be from 1 to %d, not %d", client.MaxPage, c.Rows)
	case c.JSON && !c.Once:
		return fmt.Errorf("--json requires --once")
	}
	return nil
}

// Run refreshes the display until the user quits.
func (c *TopCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.Once {
		return c.once(sh, api)
	}
	ctx, screen, err := terminal.OpenScreen(sh)
	if err != nil {
		return err
	}
	defer screen.Close()
	tick := time.NewTicker(c.Interval)
	defer tick.Stop()
	for {
		if err := c.refresh(ctx, api, screen); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *TopCmd) once(sh *terminal.Shell, api *remote.Session) error {
	page, err := api.DestinationsPage(sh.Ctx, c.filter(sh.Out))
	if err != nil {
		return c.Explain(err)
	}
	return view.Printf(sh, api, "%s", topFrame(terminal.PainterFor(sh.Out), terminal.Width(sh.Out), weburl.Mask(c.URL), time.Now(), page.Data))
}

// refresh fetches and draws one frame. A temporary error is displayed instead of returned.
func (c *TopCmd) refresh(ctx context.Context, api *remote.Session, s *terminal.Screen) error {
	page, err := api.DestinationsPage(ctx, c.filter(s.Out))
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		explained := c.Explain(err)
		if exit.StatusOf(explained) != exit.Temporary {
			return explained
		}
		s.Draw(fmt.Sprintf("%s  %v\n", time.Now().Format(time.TimeOnly), explained))
		return nil
	}
	s.Draw(topFrame(terminal.PainterFor(s.Out), terminal.Width(s.Out), weburl.Mask(c.URL), time.Now(), page.Data))
	return nil
}

// topRows is the default number of rows when the output is not a terminal.
const topRows = 20

func (c *TopCmd) filter(out io.Writer) client.DestinationFilter {
	rows := c.Rows
	if rows == 0 {
		rows = topRows
		if _, height := terminal.Size(out); height > 0 {
			rows = min(max(height-topHeadLines, 1), client.MaxPage)
		}
	}
	return client.DestinationFilter{ByPending: true, Limit: rows, URLs: c.URLs}
}

// topHeadLines counts a frame's header lines plus one for the cursor.
const topHeadLines = 4

// topFrame renders one frame.
func topFrame(p terminal.Painter, width int, url string, now time.Time, list []client.Destination) string {
	var b strings.Builder
	pending, inFlight := int64(0), 0
	for i := range list {
		pending += list[i].Pending
		inFlight += list[i].InFlight
	}
	shown := phrase.Plural(len(list), "destination", "destinations") // the server does not report the total
	head := fmt.Sprintf("%s  %s  %s: %s pending, %s in flight", now.Format(time.TimeOnly), url, shown, phrase.Count(pending), phrase.Count(int64(inFlight)))
	if width > 0 && utf8.RuneCountInString(head) > width {
		head = string([]rune(head)[:width])
	}
	fmt.Fprintf(&b, "%s\n\n", p.Bold(head))
	destinationView(false).Table(p, list).WriteWithin(width, &b, p, "")
	return b.String()
}
