package svixcmd

import (
	"net/url"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// periodFlags select a period of time.
type periodFlags struct {
	Since flagvalue.Moment `name:"since" placeholder:"TIME" help:"Start of the period: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	Until flagvalue.Moment `name:"until" placeholder:"TIME" help:"End of the period. Same format as --since."`
}

// period returns the times of the flags, and warns if they select nothing.
func (f periodFlags) period(sh *terminal.Shell, now time.Time) (since, until time.Time) {
	since, until = f.Since.Ago(now), f.Until.Ago(now)
	if text := phrase.EmptyPeriod("--since", since, "--until", until); text != "" {
		view.Warn(sh, text)
	}
	return since, until
}

// filterFlags select messages or attempts.
type filterFlags struct {
	EventTypes  names              `name:"event-type" placeholder:"NAME" help:"Only these event types; may be repeated."`
	Channel     flagvalue.Selector `name:"channel" placeholder:"NAME" help:"Only messages with this channel."`
	Tag         flagvalue.Selector `name:"tag" placeholder:"TAG" help:"Only messages with this tag."`
	periodFlags `embed:""`
}

// maxClockSkew is how far the server's clock may be ahead without hiding the newest items.
const maxClockSkew = 5 * time.Minute

func (f filterFlags) filter(sh *terminal.Shell, now time.Time) url.Values {
	query := url.Values{"event_types": f.EventTypes}
	if f.Channel != "" {
		query.Set("channel", string(f.Channel))
	}
	if f.Tag != "" {
		query.Set("tag", string(f.Tag))
	}
	since, until := f.period(sh, now)
	if !since.IsZero() && until.IsZero() { // with "after" alone, the API returns the oldest page
		until = now.Add(maxClockSkew)
	}
	setTime(query, "after", since)
	setTime(query, "before", until)
	return query
}
