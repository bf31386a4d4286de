package cmdline

import (
	"errors"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// parse parses args. If the second argument has a tag such as implies:"msg_,hr_", an id with one of
// these prefixes may stand alone, and then also fills the first.
func parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	if err := checkEncoding(args); err != nil {
		return nil, err
	}
	parsed, err := parser.Parse(args)
	failed, ok := errors.AsType[*kong.ParseError](err)
	if !ok || !strings.HasPrefix(err.Error(), `expected "<`) || failed.Context.Selected() == nil {
		return parsed, err
	}
	arguments := failed.Context.Selected().Positional
	if len(arguments) < 2 || !arguments[1].Tag.Has("implies") {
		return parsed, err
	}
	id := arguments[0].Target.String()
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(id, prefix) }
	if at := slices.Index(args, id); at >= 0 && slices.ContainsFunc(strings.Split(arguments[1].Tag.Get("implies"), ","), hasPrefix) {
		return parser.Parse(slices.Insert(slices.Clone(args), at, id))
	}
	return parsed, err
}
