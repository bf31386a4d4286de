package cmdline

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/internal/nearest"
)

// variableInError matches the end of kong's error about a variable, which repeats the value.
var variableInError = regexp.MustCompile(`( \(from envar \w+)=".*"\)$`)

// explainParseError improves four of kong's errors. A missing argument gets its help, a variable loses
// its value, which may be a secret, and a list of choices loses the empty one, which stands for a flag
// that is not given. An unknown flag of serve gets the nearest one, because deleting a renamed setting
// could lose data.
func explainParseError(err error, command *kong.Node) error {
	text := err.Error()
	if variableInError.MatchString(text) {
		return errors.New(variableInError.ReplaceAllString(text, "$1)"))
	}
	if strings.Contains(text, `must be one of "",`) {
		return errors.New(strings.Replace(text, `one of "",`, "one of ", 1))
	}
	if flag, ok := strings.CutPrefix(text, "unknown flag --"); ok && command.Name == "serve" && !strings.Contains(flag, "did you mean") {
		var flags []string
		for _, f := range command.Flags {
			flags = append(flags, "--"+f.Name)
		}
		near := nearest.ByWords(flag, flags)
		return fmt.Errorf("%w%s", err, nearest.Question(near[:min(len(near), 1)]))
	}
	for _, argument := range command.Positional {
		if strings.HasPrefix(text, `expected "<`+argument.Name+">") && argument.Tag.Has("names") {
			return fmt.Errorf("%w: %s", err, argument.Help)
		}
	}
	return err
}
