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

// A VariableReader is a command that also reads HAREPOST_ variables without a flag.
type VariableReader interface {
	OtherVariables() []string
}

// checkVariables refuses the HAREPOST_ variables that no command reads, if they may be a mistake. Serve
// refuses all that may be meant as its settings, because a setting that it ignored could lose data or
// leave it unencrypted. Another command refuses only a typing error in one of its own variables.
func checkVariables(sh *terminal.Shell, grammar any, command *kong.Node) error {
	own := variablesOf(command)
	suspects := slices.DeleteFunc(otherVariables(sh.Environ, own), func(v variable) bool {
		near := nearest.Mistyped(v.name, own)
		if command.Name == "serve" {
			return len(near) == 0 && !mayBeSetting(v.name, own)
		}
		return len(near) == 0 || v.name != near[0] && strings.TrimRight(v.name, "_0123456789") == near[0] // a script's own, such as URL_2
	})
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
			mistakes = append(mistakes, fmt.Errorf("no command reads the variable %s%s: remove or rename it%s", variablePrefix, v.name, suggestVariable(v.name, own)))
		}
	}
	return errors.Join(mistakes...)
}

// foreignSetting matches the words that other servers have for an address, storage, encryption, peers and sources.
var foreignSetting = regexp.MustCompile(`(?i)^(BACKUP|CERT|TLS|DATAPATH)|^KEYS?_?(FILE|PATH)$|(^|_)(` +
	`HOST|PORT|ADDRESS|BIND|SSL|PASSWORD|DATABASE|DB|STORAGE|BUCKET|S3|RETAIN|MASTER|ENCRYPT\w*|` +
	`PEERS?|RAFT|SEEDS|OUTBOX|POSTGRES|NATS|DSN|ALERTS?|(ALLOW|WHITE)LIST)(_|$)`)

// mayBeSetting reports whether a name may be a guess at one of the server's settings. Other names, such as
// VERSION or WEBHOOK_SECRET, belong to a deployment or an application that shares the environment.
func mayBeSetting(name string, settings []string) bool {
	return foreignSetting.MatchString(name) || slices.ContainsFunc(settings, func(setting string) bool { return nearest.SharesTopic(name, setting) })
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
		names = append(names, f.Envs...)
	}
	if reader, ok := command.Target.Addr().Interface().(VariableReader); ok {
		names = append(names, reader.OtherVariables()...)
	}
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, variablePrefix)
	}
	for _, child := range command.Children {
		names = append(names, variablesOf(child)...)
	}
	return names
}

// suggestVariable asks about the nearest of the command's variables, if one is near.
func suggestVariable(name string, own []string) string {
	near := slices.Concat(nearest.Mistyped(name, own), nearest.ByWords(name, own))
	if len(near) == 0 {
		return ""
	}
	return nearest.Question([]string{variablePrefix + near[0]})
}
