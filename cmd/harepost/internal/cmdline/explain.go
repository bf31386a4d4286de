package cmdline

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// variableInError matches the end of kong's error about a variable, which repeats the value.
var variableInError = regexp.MustCompile(`( \(from envar \w+)=".*"\)$`)

// explainParseError improves three of kong's errors. A missing argument gets its help, a variable loses
// its value, which may be a secret, and a list of choices loses the empty one, which stands for a flag
// that is not given.
func explainParseError(err error, command *kong.Node) error {
	text := err.Error()
	if variableInError.MatchString(text) {
		return errors.New(variableInError.ReplaceAllString(text, "$1)"))
	}
	if strings.Contains(text, `must be one of "",`) {
		return errors.New(strings.Replace(text, `one of "",`, "one of ", 1))
	}
	for _, argument := range command.Positional {
		if strings.HasPrefix(text, `expected "<`+argument.Name+">") && argument.Tag.Has("names") {
			return fmt.Errorf("%w: %s", err, argument.Help)
		}
	}
	return err
}
