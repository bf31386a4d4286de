package cmdline

import (
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// explainParseError improves two of kong's errors. A missing argument gets its help, and a list of
// choices loses the empty one, which stands for a flag that is not given.
func explainParseError(err error, command *kong.Node) error {
	text := err.Error()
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
