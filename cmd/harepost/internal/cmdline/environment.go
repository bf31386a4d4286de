package cmdline

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/nearest"
)

const variablePrefix = "HAREPOST_"

// nameEnvironment assigns an environment variable to every flag whose tag names none:
// HAREPOST_<FLAG> for serve, and HAREPOST_<COMMAND>_<FLAG> for other commands. The prefix keeps
// client variables such as HAREPOST_SEND_DATA apart from server settings.
func nameEnvironment(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		n, ok := node.(*kong.Node)
		if !ok {
			return next(nil)
		}
		for _, f := range n.Flags {
			if f.Name == "help" || len(f.Envs) > 0 {
				continue
			}
			f.Envs = []string{environmentName(n, f.Name)}
			f.Tag.Envs = f.Envs
		}
		return next(nil)
	})
}

func environmentName(n *kong.Node, flag string) string {
	words := []string{flag}
	for ; n != nil && n.Type == kong.CommandNode; n = n.Parent {
		if n.Name != "serve" {
			words = append([]string{n.Name}, words...)
		}
	}
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(strings.Join(words, "_"), "-", "_"))
}

// usersOfVariables has the commands that read the variables with a prefix. All read the others.
var usersOfVariables = map[string][]string{"AWS_": {"serve", "check", "restore"}, "OTEL_": {"serve"}, "PG": {"serve"}}

// printWarnings prints the warnings that concern a command.
func printWarnings(sh *terminal.Shell, warnings []envvar.Warning, command *kong.Node) {
	for _, w := range warnings {
		concerns := true
		for prefix, commands := range usersOfVariables {
			concerns = concerns && (!strings.HasPrefix(w.Variable, prefix) || slices.Contains(commands, command.Name))
		}
		if concerns {
			fmt.Fprintf(sh.Err, "warning: %s %s\n", terminal.Printable(w.Variable), w.Text)
		}
	}
}

// warnOfVariables reports the variables that no command reads, if they are near one of this
// command's. Others are not mistakes: Kubernetes, for one, sets HAREPOST_PORT.
func warnOfVariables(sh *terminal.Shell, grammar any, command *kong.Node) {
	var own []string
	for _, f := range command.Flags {
		if len(f.Envs) > 0 {
			own = append(own, strings.TrimPrefix(f.Envs[0], variablePrefix))
		}
	}
	for _, setting := range os.Environ() {
		name, _, _ := strings.Cut(setting, "=")
		rest, ok := strings.CutPrefix(name, variablePrefix)
		if !ok || slices.Contains(own, strings.TrimSpace(rest)) { // envvar.Tidy reports a space
			continue
		}
		near := nearest.Mistyped(rest, own)
		if near = near[:min(len(near), 1)]; len(near) == 0 && command.Name == "serve" && !serviceLink.MatchString(rest) {
			near = withSameStart(rest, own)
		}
		if len(near) > 0 && !isVariableOf(grammar, name) {
			for i := range near {
				near[i] = variablePrefix + near[i]
			}
			fmt.Fprintf(sh.Err, "warning: the variable %s is ignored%s\n", terminal.Printable(name), nearest.Question(near))
		}
	}
}

// serviceLink matches the variables that Kubernetes sets for a service such as harepost-cluster.
var serviceLink = regexp.MustCompile(`(^|_)(PORT|SERVICE)(_|$)`)

// withSameStart returns up to three names that share the most leading words with name, at least one.
func withSameStart(name string, names []string) (found []string) {
	for words := strings.Split(name, "_"); len(words) > 0 && len(found) == 0; words = words[:len(words)-1] {
		start := strings.Join(words, "_") + "_"
		found = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n+"_", start) })
	}
	return found[:min(len(found), 3)]
}

// isVariableOf reports whether any command reads a variable. It builds a model of its own, because
// the parser's may have only one command.
func isVariableOf(grammar any, name string) (found bool) {
	whole := kong.Must(reflect.New(reflect.TypeOf(grammar).Elem()).Interface(), Options(&terminal.Shell{})...)
	kong.Visit(whole.Model, func(node kong.Visitable, next kong.Next) error {
		if f, ok := node.(*kong.Flag); ok && slices.Contains(f.Envs, name) {
			found = true
		}
		return next(nil)
	})
	return found
}
