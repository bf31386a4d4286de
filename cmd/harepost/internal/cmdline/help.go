package cmdline

import (
	"errors"
	"fmt"
	"slices"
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

// synonyms are the commands that read, by the words that people try for them.
var synonyms = map[string]string{"get": "show", "show": "get", "test": "try"}

// suggestSynonym replaces kong's "did you mean", which offers set for get, and so a write for a read.
func suggestSynonym(err error) error {
	parsing, ok := errors.AsType[*kong.ParseError](err)
	rest, isUnexpected := strings.CutPrefix(err.Error(), "unexpected argument ")
	if !ok || !isUnexpected || parsing.Context.Selected() == nil {
		return err
	}
	word, _, _ := strings.Cut(rest, ",")
	if slices.ContainsFunc(parsing.Context.Selected().Children, func(n *kong.Node) bool { return n.Name == synonyms[word] }) {
		return fmt.Errorf("unexpected argument %s, did you mean %q?", word, synonyms[word])
	}
	return err
}
