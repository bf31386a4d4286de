package cmdline

import (
	"errors"
	"strings"

	"github.com/alecthomas/kong"
)

var errHelpShown = errors.New("help shown")

// HelpFlag prints the command's help and stops parsing with errHelpShown. Kong's own help flag
// would exit the process.
type HelpFlag bool

// IgnoreDefault tells kong that the flag has no value to reset.
func (HelpFlag) IgnoreDefault() {}

// BeforeReset is the hook that kong calls when the flag is present.
func (HelpFlag) BeforeReset(ctx *kong.Context) error {
	if err := ctx.PrintUsage(false); err != nil {
		return err
	}
	return errHelpShown
}

// helpWithoutFormerNames returns a flag's help text with only its current variable.
func helpWithoutFormerNames(v *kong.Value) string {
	shown := *v
	shown.Tag = &kong.Tag{Envs: v.Tag.Envs[:min(1, len(v.Tag.Envs))]}
	return kong.DefaultHelpValueFormatter(&shown)
}

// suggestCurrentNames replaces a flag's former name in kong's "did you mean", since help hides it.
func suggestCurrentNames(err error) error {
	parsing, ok := errors.AsType[*kong.ParseError](err)
	if !ok || !strings.HasPrefix(err.Error(), "unknown flag") {
		return err
	}
	text := err.Error()
	for _, f := range parsing.Context.Flags() {
		for _, former := range f.Aliases {
			text = strings.ReplaceAll(text, `"--`+former+`"`, `"--`+f.Name+`"`)
		}
	}
	return errors.New(text)
}
