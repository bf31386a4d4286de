package svixcmd

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
)

// maxResponseChars is how much of a response a table shows. --json has all of it.
const maxResponseChars = 200

// attemptFlags holds the flags of commands that list attempts.
type attemptFlags struct {
	Status    string `name:"status" enum:",success,fail" default:"" placeholder:"STATUS" help:"Only this status: success or fail."`
	listFlags `embed:""`
}

// listing returns a list of attempts whose first column has the given name and value.
func (f attemptFlags) listing(path string, filter url.Values, column string, value func(svixapi.Attempt) string) listing[svixapi.Attempt] {
	if status, given := map[string]fanout.Status{"success": fanout.Success, "fail": fanout.Fail}[f.Status]; given {
		filter.Set("status", strconv.Itoa(int(status)))
	}
	filter.Set("with_content", "true")
	return listing[svixapi.Attempt]{
		path:     path,
		filter:   filter,
		columns:  []string{column, "STATUS", "HTTP", "LATENCY", "TIME", "RESPONSE"},
		optional: []string{"LATENCY", "TIME"},
		cells: func(p terminal.Painter, a svixapi.Attempt) []terminal.Cell {
			response := responseText(a.Response)
			if a.Resent {
				response = strings.TrimSpace("(sent twice) " + response)
			}
			return []terminal.Cell{
				cell(value(a)), terminal.Painted(a.Status, p.Status), cell(terminal.StatusText(&a.HTTPStatus)),
				cell(terminal.ShortDuration(time.Duration(a.DurationMS) * time.Millisecond)),
				timeCell(a.Timestamp), terminal.Painted(response, p.Dim),
			}
		},
	}
}

// responseText returns the start of a response in one line.
func responseText(response string) string {
	text := []rune(strings.Join(strings.Fields(response), " "))
	if len(text) > maxResponseChars {
		text = append(text[:maxResponseChars], '…')
	}
	return string(text)
}

type messagesAttemptsCmd struct {
	messageArgs  `embed:""`
	Endpoint     flagvalue.Selector `name:"endpoint" placeholder:"ENDPOINT" help:"Only attempts at the endpoint with this id or uid."`
	attemptFlags `embed:""`
}

// Run lists the message's attempts.
func (c *messagesAttemptsCmd) Run(sh *terminal.Shell) error {
	filter := url.Values{}
	if c.Endpoint != "" {
		filter.Set("endpoint_id", string(c.Endpoint))
	}
	path := c.appPath() + "/attempt/msg/" + url.PathEscape(string(c.Message))
	attempts := c.listing(path, filter, "ENDPOINT", func(a svixapi.Attempt) string { return a.EndpointID })
	return attempts.print(sh, c.apiFlags, c.listFlags)
}

type endpointsAttemptsCmd struct {
	endpointArgs `embed:""`
	filterFlags  `embed:""`
	attemptFlags `embed:""`
}

// Run lists the endpoint's attempts.
func (c *endpointsAttemptsCmd) Run(sh *terminal.Shell) error {
	path := c.appPath() + "/attempt/endpoint/" + url.PathEscape(string(c.Endpoint))
	attempts := c.listing(path, c.filter(time.Now()), "MESSAGE", func(a svixapi.Attempt) string { return a.MessageID })
	return attempts.print(sh, c.apiFlags, c.listFlags)
}

type endpointsStatsCmd struct {
	endpointArgs `embed:""`
	periodFlags  `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *endpointsStatsCmd) Help() string {
	return `The period is at most 28 days long, and by default the last 28 days.`
}

// Run prints the counts.
func (c *endpointsStatsCmd) Run(sh *terminal.Shell) error {
	query, now := url.Values{}, time.Now()
	setTime(query, "since", c.Since.Ago(now))
	setTime(query, "until", c.Until.Ago(now))
	return show(sh, c.apiFlags, http.MethodGet, c.endpointPath()+"/stats?"+query.Encode(), nil, func(sh *terminal.Shell, s fanout.Stats) {
		fmt.Fprintf(sh.Out, "%s succeeded, %s failed\n", terminal.Plural(s.Success, "attempt", "attempts"), terminal.CountText(s.Fail))
		if s.Pending+s.Sending > 0 {
			fmt.Fprintf(sh.Out, "waiting: %s for the first attempt, %s for a retry\n", terminal.Plural(s.Pending, "message", "messages"), terminal.CountText(s.Sending))
		}
	})
}
