package commands

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// DestinationsCmd implements "harepost destinations".
type DestinationsCmd struct {
	List   destinationsListCmd   `cmd:"" help:"List destinations and flows, largest backlog first."`
	Get    destinationsGetCmd    `cmd:"" help:"Show a destination's state, limits, recent results and last seven days."`
	Pause  destinationsPauseCmd  `cmd:"" help:"Pause deliveries to a destination. Sends are still accepted."`
	Resume destinationsResumeCmd `cmd:"" help:"Resume deliveries to a destination, ramping up gradually."`
	Set    destinationsSetCmd    `cmd:"" help:"Set a destination's rate, quota and concurrency limits."`
}

// accountOrAdminFlags are the flags of commands for which HAREPOST_ACCOUNT_ID precedes an API key.
type accountOrAdminFlags struct {
	remote.AccountFlags `embed:""`
}

// AroundRun implements cmdline.Wrapper.
func (o *accountOrAdminFlags) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	return o.RunWithNames(sh, parsed, run)
}

type destinationsListCmd struct {
	accountOrAdminFlags    `embed:""`
	remote.AllAccountsFlag `embed:""`
	Host                   string `name:"host" placeholder:"HOST" help:"Only destinations on this host."`
	Prefix                 string `name:"prefix" placeholder:"TEXT" help:"Only destinations whose name has this prefix."`
	State                  string `name:"state" enum:",paused,breaker,failing,waiting,behind" default:"" placeholder:"WORD" help:"Only this state: paused, breaker (open or probing), failing, waiting (deliveries are due), or behind (its concurrency limit is too low)."`
	URLs                   bool   `name:"urls" help:"Also show each destination's URLs and their state."`
	Limit                  int    `name:"limit" default:"25" help:"Number of destinations to show, 1 to 100."`
	All                    bool   `name:"all" help:"List all destinations, unsorted. With --json, one per line."`
}

// Validate rejects a page size that the server would silently clamp.
func (c *destinationsListCmd) Validate() error {
	if c.Limit < 1 || c.Limit > client.MaxPage {
		return fmt.Errorf("--limit must be from 1 to %d, not %d; --all lists every destination", client.MaxPage, c.Limit)
	}
	return nil
}

// ProvideSession returns a session for the selected accounts.
func (c *destinationsListCmd) ProvideSession() (*remote.Session, error) {
	return c.Session(c.AccountFlags)
}

// Run lists destinations.
func (c *destinationsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	f := client.DestinationFilter{Host: c.Host, Prefix: c.Prefix, State: c.State, URLs: c.URLs, ByPending: true, Limit: c.Limit}
	all := c.CoversAll(c.AccountFlags)
	if all {
		api.Client = api.ForAccount(client.AllAccounts)
	}
	table := destinationView(all)
	if c.All {
		f.ByPending, f.Limit = false, client.MaxPage
		table.MinWidths = []int{len("1,000,000"), len("10.0 min"), len("10 of 160"), len("breaker open"), len("99.99 %"), len("100 ms"), len("100 ms")}
		return table.ListPages(sh, api, "", func(cursor string) error {
			f.Cursor = cursor
			_, err := api.DestinationsPage(sh.Ctx, f)
			return api.Explain(err)
		})
	}
	page, err := api.DestinationsPage(sh.Ctx, f)
	if err != nil {
		return api.Explain(err)
	}
	return view.Of(func(sh *terminal.Shell, list []client.Destination) {
		table.PrintTable(sh, list)
		for _, d := range list {
			if d.Behind != nil {
				fmt.Fprintf(sh.Out, "\n%s\n", terminal.PainterFor(sh.Out).Bold(nameText(&d)))
				printBehind(sh.Out, d.Behind)
			}
		}
	}).Print(sh, api, page.Data)
}

// destinationView returns the table of destinations, of one account or of all.
func destinationView(withAccounts bool) view.View[client.Destination] {
	return view.View[client.Destination]{
		Columns:  []string{"PENDING", "OLDEST", "IN FLIGHT", "STATE", "OK", "P50", "P99", "ACCOUNT", "DESTINATION"},
		Optional: []string{"P50", "P99", "IN FLIGHT", "OLDEST", "OK"},
		Row:      destinationRow,
		Below:    urlsOf,
	}.WithColumn("ACCOUNT", withAccounts)
}

func destinationRow(p terminal.Painter, d client.Destination) []terminal.Cell {
	state := stateText(&d)
	return []terminal.Cell{
		terminal.Plain(phrase.Count(d.Pending)), terminal.Plain(ageText(&d)), terminal.Plain(inFlightText(&d)), terminal.Painted(state, stateColour(p, state)),
		terminal.Plain(ratioText(d.SuccessRatio)), terminal.Plain(view.MillisText(d.P50MS)), terminal.Plain(view.MillisText(d.P99MS)),
		terminal.Plain(d.AccountName), terminal.Plain(nameText(&d)),
	}
}

// urlsOf returns the URLs of a destination, each with its account, and named by its indented path.
func urlsOf(d client.Destination) (urls []client.Destination) {
	if d.URLs != nil {
		for _, u := range d.URLs.Data {
			_, rest, _ := strings.Cut(u.Destination, "://")
			_, path, _ := strings.Cut(rest, "/")
			u.AccountName, u.Destination = d.AccountName, "  /"+path
			urls = append(urls, u)
		}
	}
	return urls
}

// nameText returns a destination's name.
func nameText(d *client.Destination) string {
	if c := d.Customer; c != nil {
		return terminal.Printable(customerPrefix(c) + c.Endpoint.URL + " (" + d.Destination + ")")
	}
	return terminal.Printable(d.Destination)
}

// stateColour returns the function that colours a destination's state.
func stateColour(p terminal.Painter, state string) func(string) string {
	switch state {
	case "idle", "sending", "turn", "due":
		return terminal.Printable
	case "paused", "breaker open":
		return p.Red
	}
	return p.Yellow
}

// stateText returns the most important reason why a destination is delayed, or "idle".
func stateText(d *client.Destination) string {
	switch {
	case d.Paused:
		return "paused"
	case d.Breaker == "open":
		return "breaker open"
	case d.Breaker == "half_open":
		return "probing"
	case d.Behind != nil:
		return "behind"
	case d.WaitingFor != nil && *d.WaitingFor == "rate" && d.Quota != nil && d.Quota.Used >= d.Quota.Limit:
		return "quota"
	case d.WaitingFor != nil && *d.WaitingFor != "due" && *d.WaitingFor != "turn":
		return terminal.Printable(strings.ReplaceAll(*d.WaitingFor, "_", " "))
	case d.FailingSince != nil:
		return "failing"
	case d.WaitingFor != nil:
		return terminal.Printable(*d.WaitingFor)
	case d.InFlight > 0:
		return "sending"
	}
	return "idle"
}

// ageText formats how long the oldest delivery has been due.
func ageText(d *client.Destination) string {
	if d.OldestDueAgeSeconds == nil || *d.OldestDueAgeSeconds == 0 {
		return "-"
	}
	return phrase.Duration(time.Duration(*d.OldestDueAgeSeconds * float64(time.Second)))
}

// inFlightText formats the attempts in flight and their limit.
func inFlightText(d *client.Destination) string {
	if d.Limit == nil {
		return strconv.Itoa(d.InFlight)
	}
	return fmt.Sprintf("%d of %d", d.InFlight, *d.Limit)
}

func ratioText(ratio *float64) string {
	if ratio == nil {
		return "-"
	}
	return numberText(math.Round(10_000**ratio)/100) + " %"
}

func numberText(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// destinationFlags holds the flags of commands that act on one destination.
type destinationFlags struct {
	accountOrAdminFlags `embed:""`
	Destination         string `arg:"" names:"destination" help:"A host, host:port or scheme://host:port, a listed URL, flow:KEY, or an endpoint's id."`
	Path                string `name:"path" placeholder:"/PATH" help:"Act only on the URL with this path (no query string)."`
}

// Validate refuses a path that the server would refuse.
func (n destinationFlags) Validate() error {
	if n.Path != "" && (n.Path[0] != '/' || strings.ContainsAny(n.Path, "?#")) {
		return fmt.Errorf("--path must begin with / and have no query, not %q", n.Path)
	}
	return nil
}

// route returns a route of the destination, or of its URL with --path.
func (n destinationFlags) route(suffix string) remote.Route {
	route := remote.At("/v1/destinations").Item(n.Destination).Sub(suffix).About("destination", n.name())
	if n.Path != "" {
		return route.Query(url.Values{"path": {n.Path}})
	}
	return route
}

func (n destinationFlags) name() string { return strings.TrimSuffix(n.Destination, "/") + n.Path }

// printMatches prints the destinations that a name stands for.
func printMatches(sh *terminal.Shell, page client.DestinationPage) {
	view.Warn(sh, page.Warnings...)
	for i := range page.Data {
		printDestination(sh.Out, &page.Data[i], time.Now())
	}
}

// printDestination prints every field of d that is set.
func printDestination(w io.Writer, d *client.Destination, now time.Time) {
	p := terminal.PainterFor(w)
	state := stateText(d)
	fmt.Fprintf(w, "%s  %s\n", p.Bold(terminal.Printable(d.Destination)), stateColour(p, state)(state))
	line := func(name, text string) { fmt.Fprintf(w, "  %s %s\n", p.Dim(fmt.Sprintf("%-12s", name)), text) }
	if c := d.Customer; c != nil {
		line("customer", terminal.Printable(c.Application.Name+" ("+c.Application.ID+")"))
		line("URL", terminal.Printable(c.Endpoint.URL))
	}
	line("pending", phrase.Count(d.Pending))
	line("in flight", inFlightText(d))
	if d.OldestDueAt != nil {
		line("oldest due", terminal.MomentText(d.OldestDueAt, now))
	}
	if d.Rate != nil {
		line("rate", numberText(*d.Rate)+" per second (configured)")
	}
	if q := d.Quota; q != nil {
		line("quota", quotaUsageText(q, now))
		if q.PeriodEndsAt != nil {
			line("period ends", terminal.MomentText(q.PeriodEndsAt, now))
		}
	}
	if d.Parallelism != nil {
		line("parallelism", strconv.Itoa(*d.Parallelism)+" (configured)")
	}
	if d.Pace != nil {
		line("pace", numberText(*d.Pace)+" per second (adaptive)")
	}
	if d.HeldBy != nil {
		line("held by", "its "+strings.Replace(terminal.Printable(*d.HeldBy), "url", "URL", 1))
	}
	if d.ProbeAt != nil {
		line("probe", terminal.MomentText(d.ProbeAt, now))
	}
	if d.RetryAfterUntil != nil {
		line("retry after", terminal.MomentText(d.RetryAfterUntil, now))
	}
	if d.SuccessRatio != nil {
		line("success", ratioText(d.SuccessRatio)+" in the last minute")
	}
	if d.P50MS != nil {
		line("latency", fmt.Sprintf("p50 %s, p99 %s", view.MillisText(d.P50MS), view.MillisText(d.P99MS)))
	}
	if d.FailingSince != nil {
		line("failing", "since "+terminal.MomentText(d.FailingSince, now))
	}
	if e := d.LastError; e != nil {
		text := terminal.Printable(e.Code)
		if e.HTTPStatus != nil {
			text += " " + strconv.Itoa(*e.HTTPStatus)
		}
		if e.Detail != "" {
			text += " (" + terminal.Printable(e.Detail) + ")"
		}
		line("last error", text+", "+terminal.MomentText(&e.At, now))
	}
	if d.Week != nil {
		name := "last 7 days"
		for _, text := range view.WeekLines(d.Week, now) {
			line(name, text)
			name = ""
		}
	}
	if d.Behind != nil {
		fmt.Fprintln(w)
		printBehind(w, d.Behind)
	}
	if d.URLs != nil && len(d.URLs.Data) > 0 {
		fmt.Fprintln(w)
		destinationView(false).Table(p, d.URLs.Data).Write(w, p, "  ")
		if d.URLs.More > 0 {
			fmt.Fprintf(w, "  and %s more\n", phrase.Count(int64(d.URLs.More)))
		}
	}
}

// printBehind explains why a destination falls behind, with the command that ends it.
func printBehind(w io.Writer, b *client.DestinationBehind) {
	limit := "--destination-concurrency"
	if b.LimitSource == "parallelism" {
		limit = "its parallelism of"
	}
	fmt.Fprintf(w, "  It falls behind: %s %d allows %s attempts per second at %s each,\n", limit, b.Limit, numberText(b.AttemptsPerSecond), view.MillisText(&b.LatencyMS))
	fmt.Fprintf(w, "  and %s deliveries per second arrive. If the receiver can handle more, run:\n", numberText(b.ArrivalsPerSecond))
	fmt.Fprintf(w, "    %s\n", terminal.Printable(b.Command))
	if b.NeedsMaxInFlight {
		fmt.Fprintln(w, "  That many also need a higher --max-in-flight on the server.")
	}
}

type destinationsGetCmd struct {
	destinationFlags `embed:""`
	URLs             bool `name:"urls" help:"Also show the destination's URLs and their state."`
}

// Run shows the destination.
func (c *destinationsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := c.route("")
	if c.URLs {
		route = route.Query(url.Values{"urls": {"true"}})
	}
	return view.Of(printMatches).Show(sh, api, http.MethodGet, route, nil)
}

type destinationsPauseCmd struct {
	destinationFlags `embed:""`
}

// Run pauses the destination.
func (c *destinationsPauseCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(printMatches).Show(sh, api, http.MethodPost, c.route("/pause"), nil)
}

type destinationsResumeCmd struct {
	destinationFlags `embed:""`
}

// Run resumes the destination.
func (c *destinationsResumeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(printMatches).Show(sh, api, http.MethodPost, c.route("/resume"), nil)
}

type destinationsSetCmd struct {
	destinationFlags `embed:""`
	Rate             *float64 `name:"rate" xor:"rate" placeholder:"N" help:"Maximum attempts per second, 0.001 to 100000."`
	NoRate           bool     `name:"no-rate" xor:"rate" help:"Remove the rate limit. A later send may set it again."`
	Parallelism      *int     `name:"parallelism" xor:"parallelism" placeholder:"N" help:"Maximum concurrent attempts, 1 to 10000."`
	NoParallelism    bool     `name:"no-parallelism" xor:"parallelism" help:"Remove the concurrency limit. A later send may set it again."`

	Quota      quotaFlag `name:"quota" xor:"quota" placeholder:"N/PERIOD" help:"Maximum attempts in each period, such as 1000/1d. They may all start immediately."`
	NoQuota    bool      `name:"no-quota" xor:"quota" help:"Remove the quota. A later send may set it again."`
	ResetQuota bool      `name:"reset-quota" help:"End the present period, so that the whole quota is available again."`
}

// Validate requires at least one valid change.
func (c *destinationsSetCmd) Validate() error {
	if err := c.destinationFlags.Validate(); err != nil {
		return err
	}
	switch {
	case c.change() == client.DestinationChange{}:
		return errors.New("nothing to change: give --rate, --no-rate, --parallelism, --no-parallelism, --quota, --no-quota or --reset-quota")
	case c.Rate != nil && (math.IsNaN(*c.Rate) || math.IsInf(*c.Rate, 0)): // JSON cannot encode these
		return fmt.Errorf("--rate must be a number from 0.001 to 100000, not %v", *c.Rate)
	}
	return nil
}

func (c *destinationsSetCmd) change() client.DestinationChange {
	change := client.DestinationChange{
		Rate: c.Rate, Parallelism: c.Parallelism, NoRate: c.NoRate, NoParallelism: c.NoParallelism, NoQuota: c.NoQuota, ResetQuota: c.ResetQuota,
	}
	if c.Quota != (quotaFlag{}) {
		change.Quota = &c.Quota.quota
	}
	return change
}

// Run sets the limits.
func (c *destinationsSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	list, err := api.ForPath(c.Path).ChangeDestination(sh.Ctx, c.Destination, c.change())
	if err != nil {
		return api.ExplainFor("destination", c.name(), err)
	}
	return view.Of(printMatches).Print(sh, api, client.DestinationPage{Data: list})
}
