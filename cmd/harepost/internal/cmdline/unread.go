package cmdline

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/osfile"
)

// checkVariables refuses HAREPOST_ variables that no command reads. Serve refuses all of them, because a
// setting that it ignored could lose data or leave it unencrypted. Another command refuses only a typing
// error in one of its own variables.
func checkVariables(sh *terminal.Shell, grammar any, command *kong.Node) error {
	own := variablesOf(command)
	suspects := otherVariables(sh.Environ, own)
	if command.Name != "serve" {
		suspects = slices.DeleteFunc(suspects, func(v variable) bool {
			near := nearest.Mistyped(v.name, own)
			return len(near) == 0 || v.name != near[0] && strings.TrimRight(v.name, "_0123456789") == near[0] // a script's own, such as URL_2
		})
	}
	if len(suspects) == 0 {
		return nil
	}
	// The parser's model may have only one command. The whole model takes longer to build.
	whole := kong.Must(reflect.New(reflect.TypeOf(grammar).Elem()).Interface(), Options(&terminal.Shell{})...)
	known := variablesOf(whole.Model.Node)

	var mistakes []error
	for _, v := range suspects {
		switch {
		case v.isMalformed:
			mistakes = append(mistakes, fmt.Errorf("the variable %s%s has other characters beside its name: write NAME=value", variablePrefix, v.name))
		case !slices.Contains(known, v.name):
			mistakes = append(mistakes, fmt.Errorf("no command reads the variable %s%s: remove or rename it%s", variablePrefix, v.name, suggestVariable(v.name, own, known)))
		}
	}
	return errors.Join(mistakes...)
}

// A variable is a HAREPOST_ variable of the environment. It has no value, which may be a secret.
type variable struct {
	name        string // without the prefix
	isMalformed bool   // the environment has other text around the name, such as "export" or a byte order mark
}

var variableName = regexp.MustCompile(`^\W*(?:export\s+)?` + variablePrefix + `([\w.-]*)`)

// otherVariables returns the HAREPOST_ variables that neither the command nor a service's link explains.
// The server reads osfile.EmptyDiskVariable without a flag.
func otherVariables(environ, own []string) (others []variable) {
	for _, pair := range environ {
		m := variableName.FindStringSubmatch(pair)
		if m == nil || m[0] == osfile.EmptyDiskVariable || isOfService(pair, environ) {
			continue
		}
		v := variable{name: m[1], isMalformed: !strings.HasPrefix(pair, variablePrefix+m[1]+"=")}
		if v.isMalformed || !slices.Contains(own, v.name) {
			others = append(others, v)
		}
	}
	return others
}

// serviceLink matches what Kubernetes sets for a service such as harepost-inbox, and Docker for a linked
// container. The value tells these from a user's HAREPOST_PORT=8080 or HAREPOST_NODE_NAME=n1.
var serviceLink = regexp.MustCompile(`^[^=]+_(` +
	`SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?=|NAME=/[^/]+/[^/]+$)`)

// isOfService reports whether Kubernetes or Docker has set a NAME=value pair. Docker also copies each
// variable of a linked container, as LINK_ENV_NAME.
func isOfService(pair string, environ []string) bool {
	link, _, isCopy := strings.Cut(pair, "_ENV_")
	namesLink := func(other string) bool { return strings.HasPrefix(other, link+"_NAME=/") }
	return serviceLink.MatchString(pair) || isCopy && slices.ContainsFunc(environ, namesLink)
}

// variablesOf returns the variables of a command and of its subcommands, without their prefix.
func variablesOf(command *kong.Node) (names []string) {
	for _, f := range command.Flags {
		for _, name := range f.Envs {
			names = append(names, strings.TrimPrefix(name, variablePrefix))
		}
	}
	for _, child := range command.Children {
		names = append(names, variablesOf(child)...)
	}
	return names
}

// suggestVariable asks about the nearest variable. It prefers the command's own to the other known ones.
func suggestVariable(name string, own, known []string) string {
	near := slices.Concat(nearest.Mistyped(name, own), nearest.Mistyped(name, known), nearest.ByWords(name, own))
	if len(near) == 0 {
		return ""
	}
	return nearest.Question([]string{variablePrefix + near[0]})
}
