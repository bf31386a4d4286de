package svixcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/targeturl"
)

// An existing is the object whose name or uid has made a create command fail. Only the settings that
// the command gives are compared, because a later line of a script may have set others.
type existing struct {
	title       string         // such as `the application "acme"`
	shown       map[string]any // as the API shows it
	differences []string
}

// flagsOfFields has the fields that the API shows as it was given them, with the flags that set them.
var flagsOfFields = map[string]string{
	"name": "the name", "description": "--description", "metadata": "--metadata", "throttleRate": "--rate",
	"eventTypes": "--event-type", "channels": "--channel", "disabled": "--disabled",
	"schemas": "--schema", "featureFlags": "--feature-flag", "groupName": "--group", "deprecated": "--deprecated",
}

// readExisting compares the object at route with the fields of a create request that has failed with
// refusal. It returns refusal itself unless that is a conflict with this object.
func readExisting(sh *terminal.Shell, api *remote.Session, refusal error, title string, route remote.Route, asked fields) (*existing, error) {
	e := &existing{title: title}
	if exit.StatusOf(refusal) != exit.Conflict {
		return nil, refusal
	} else if err := api.Get(sh.Ctx, route.Path, &e.shown); errors.Is(err, client.ErrNotFound) {
		return nil, refusal
	} else if err != nil {
		return nil, api.Explain(err)
	}
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		if flag := flagsOfFields[name]; flag != "" {
			e.compare(flag, e.shown[name], asked[name])
		}
	}
	// Only the server can compare the values that it never shows.
	if _, hidden, found := strings.Cut(refusal.Error(), fanout.DiffersIn); found {
		e.differs(true, hidden+" differs")
	}
	return e, nil
}

// text returns a field that is a string, or "".
func (e *existing) text(name string) string {
	text, _ := e.shown[name].(string)
	return text
}

// differs notes a difference if it applies.
func (e *existing) differs(applies bool, difference string) {
	if applies {
		e.differences = append(e.differences, difference)
	}
}

func (e *existing) compare(flag string, stored, asked any) {
	has, wants := canonicalJSON(stored), canonicalJSON(asked)
	e.differs(has != wants, fmt.Sprintf("%s is %.200s, not %.200s", flag, has, wants))
}

// canonicalJSON returns the same text for values that mean the same. A list of names is a set.
func canonicalJSON(value any) string {
	text, _ := json.Marshal(value) // it comes from JSON or from a flag
	var list []string
	if json.Unmarshal(text, &list) == nil {
		value = slices.Compact(slices.Sorted(slices.Values(list)))
	} else {
		var decoded any // whose members are then sorted
		_ = json.Unmarshal(text, &decoded)
		value = decoded
	}
	text, _ = json.Marshal(value)
	if slices.Contains([]string{"null", "{}", `""`, "false"}, string(text)) {
		return "unset"
	}
	return string(text)
}

// isSameURL reports whether two URLs of endpoints have the same normal form.
func isSameURL(a, b string) bool {
	rules := targeturl.Rules{Trusted: true, MaxChars: math.MaxInt32}
	x, xUser, xErr := rules.ParseEndpoint(a)
	y, yUser, yErr := rules.ParseEndpoint(b)
	x.URL, y.URL = "", "" // the other fields have its parts
	return cmp.Or(xErr, yErr) == nil && x == y && xUser == yUser
}

// accept says that the object is as asked, or returns its differences. get is the command that shows it.
func (e *existing) accept(sh *terminal.Shell, api *remote.Session, get interface {
	Run(*terminal.Shell, *remote.Session) error
}) error {
	if len(e.differences) > 0 {
		return exit.With(exit.Conflict, fmt.Errorf("%s already exists, but %s; nothing was changed: update it, or choose another name or uid",
			e.title, strings.Join(e.differences, ", and ")))
	}
	fmt.Fprintf(sh.Err, "Nothing was changed: %s already exists as asked.\n", terminal.Printable(e.title))
	return get.Run(sh, api)
}
