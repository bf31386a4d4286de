package messages

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/phrase"
)

// maxFilterTypes bounds the event types that one list is filtered by.
const maxFilterTypes = 100

// readContent reads the parameter with_content.
func readContent(c *rest.Call) content {
	if !c.QueryBool("with_content", true) {
		return withoutContent
	}
	return contentFor(c)
}

// afterNow returns the end of a range that includes the attempts of the current millisecond.
func afterNow(c *rest.Call) time.Time { return c.Now.Add(time.Millisecond) }

// readFilter reads the parameters that all lists by time have.
func readFilter(c *rest.Call) (fanout.Filter, content) {
	shown := readContent(c)
	f := fanout.Filter{
		After:       c.QueryTime("after"),
		Before:      c.QueryTime("before"),
		EventTypes:  readEventTypes(c),
		Channel:     c.Query("channel"),
		Tag:         c.Query("tag"),
		WithContent: shown == withContent,
	}
	if text := phrase.EmptyPeriod("after", f.After, "before", f.Before); text != "" {
		c.Warn(text)
	}
	if !f.After.IsZero() && f.Before.IsZero() && c.Query("iterator") == "" {
		c.Backward = true // the list starts with its oldest page
	}
	if f.Channel != "" && !rest.IsChannel(f.Channel) {
		c.InvalidQuery("channel", rest.ChannelRule)
	}
	if f.Tag != "" && !rest.IsTag(f.Tag) {
		c.InvalidQuery("tag", rest.TagRule)
	}
	return f, shown
}

func readAttemptFilter(c *rest.Call) (fanout.Filter, content) {
	f, shown := readFilter(c)
	f.WithContent = shown != withoutContent // the errors of attempts are stored as responses
	f.Status = readStatus(c)
	f.StatusClass = readChoice(c, "status_code_class", 0, 100, 200, 300, 400, 500)
	return f, shown
}

func readStatus(c *rest.Call) *fanout.Status {
	return readChoice(c, "status", fanout.Success, fanout.Pending, fanout.Fail, fanout.Sending, fanout.Canceled)
}

// readChoice reads a parameter that must be one of a few numbers. It returns nil if it is absent.
func readChoice[T ~int | ~uint8](c *rest.Call, name string, choices ...T) *T {
	text := c.Query(name)
	if text == "" {
		return nil
	}
	for _, choice := range choices {
		if text == strconv.Itoa(int(choice)) {
			return &choice
		}
	}
	c.MalformedQuery(name, fmt.Sprintf("must be one of %d", choices))
	return nil
}

// readEventTypes reads event_types, which may be repeated, separated by commas, or have brackets.
func readEventTypes(c *rest.Call) []string {
	const parameter = "event_types"
	var names []string
	for key, value := range c.HTTP.QueryArgs().All() {
		if base, _, _ := strings.Cut(string(key), "["); base == parameter && len(value) > 0 {
			for name := range strings.SplitSeq(string(value), ",") {
				names = append(names, c.TypeName(name))
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxFilterTypes {
		c.InvalidQuery(parameter, fmt.Sprintf("must have at most %d items", maxFilterTypes))
	} else if slices.ContainsFunc(names, func(name string) bool { return !rest.IsName(name) }) {
		c.InvalidQuery(parameter, rest.NameRule)
	}
	return c.SelectedTypes(names)
}
