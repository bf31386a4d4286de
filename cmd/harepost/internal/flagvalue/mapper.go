package flagvalue

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// AcceptPasted makes kong read flags as people write them, and print warnings to its standard error.
//
// Every variable follows its [envvar.Rule]. So do the arguments and the config file of serve, which
// come from manifests too. The arguments of other commands come from a shell.
var AcceptPasted = kong.OptionFunc(func(k *kong.Kong) error {
	r := &reading{kong: k}
	return errors.Join(
		kong.PostBuild(r.wrapMappers).Apply(k),
		kong.WithBeforeReset(func(ctx *kong.Context) error { r.resetting = ctx; return nil }).Apply(k),
		kong.WithBeforeResolve(func() error { r.resetting = nil; return nil }).Apply(k),
	)
})

// A reading is the state that the mappers of one parser share.
type reading struct {
	kong      *kong.Kong
	resetting *kong.Context // set while kong reads the variables and defaults of all commands
}

func (r *reading) wrapMappers(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		if n, ok := node.(*kong.Node); ok {
			for _, f := range n.Flags {
				f.Mapper = &settingMapper{Mapper: f.Mapper, reading: r, command: n, flag: f, isBool: f.IsBool()}
			}
		}
		return next(nil)
	})
}

// A settingMapper rewrites a value before the flag's own mapper reads it.
type settingMapper struct {
	kong.Mapper
	*reading
	command *kong.Node
	flag    *kong.Flag
	isBool  bool
	isTrial bool // see Try

	// The flag's last value, and its source. The arguments have one scanner, and each variable, default
	// and line of a config file has its own.
	earlier     string
	earlierScan *kong.Scanner
}

// Try returns the error that kong's mapper has for a value that may be overridden. It prints no warning.
func Try(f *kong.Flag, value string) error {
	mapper := f.Mapper
	if m, ok := mapper.(*settingMapper); ok {
		trial := *m
		trial.isTrial, mapper = true, &trial
	}
	scan := kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: value})
	return mapper.Decode(&kong.DecodeContext{Value: f.Value, Scan: scan}, reflect.New(f.Target.Type()).Elem())
}

// IsBool implements kong.BoolMapper.
func (m *settingMapper) IsBool() bool { return m.isBool }

// Decode implements kong.Mapper.
func (m *settingMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if err := m.checkRepeat(ctx.Scan); err != nil {
		return err
	}
	token := ctx.Scan.Peek()
	text, ok := token.Value.(string)
	if !ok || !token.IsValue() || m.isBool && token.Type != kong.FlagValueToken {
		return m.Mapper.Decode(ctx, target)
	}
	value, err := m.read(text)
	if clean := cleanerOf(m.flag); clean != nil && err == nil {
		value, err = clean(value)
	}
	if err == nil && (m.resetting == nil || m.usesVariable()) {
		err = checkBare(m.flag, value)
	}
	if err != nil {
		return err
	}
	if value != text {
		ctx.Scan.Pop()
		ctx.Scan.PushTyped(value, kong.FlagValueToken)
	}
	return m.Mapper.Decode(ctx, target)
}

// checkRepeat refuses a second value for a flag that takes one, because kong would keep only the last.
// The same value again loses nothing, and is usual where a wrapper adds its own flags. The error omits
// the values, which may be secrets.
func (m *settingMapper) checkRepeat(scan *kong.Scanner) error {
	if kind := m.flag.Target.Kind(); kind == reflect.Slice || kind == reflect.Map {
		return nil
	}
	value := fmt.Sprint(scan.Peek().Value)
	if m.isBool && scan.Peek().Type != kong.FlagValueToken {
		value = "true"
	}
	if scan == m.earlierScan && value != m.earlier {
		return errors.New("it takes one value, but is given twice: give it once, or run the command once for each value")
	}
	m.earlier, m.earlierScan = value, scan
	return nil
}

// read applies the flag's rule to a value that has one. It reports only what the command will use.
func (m *settingMapper) read(text string) (string, error) {
	ofServer := m.command.Name == "serve"
	rule, name := ruleOf(m.flag, ofServer), "--"+m.flag.Name
	if m.resetting != nil {
		i := slices.IndexFunc(m.flag.Envs, func(name string) bool { _, set := os.LookupEnv(name); return set })
		if i < 0 {
			return text, nil // the default
		}
		name = m.flag.Envs[i]
	} else {
		rule.Parsed = true
		if !ofServer {
			return text, nil
		}
	}
	value, warning, err := m.apply(rule, text)
	needsPath := ofServer && rule.Kind == envvar.Path && (m.flag.Required || m.flag.Tag.Type == "path")
	if err == nil && value == "" && needsPath {
		err = errEmptyPath // kong would make it the working directory
	}
	switch {
	case m.isTrial, m.resetting != nil && !m.usesVariable():
		return value, nil
	case err != nil && m.flag.Name == "source": // a wrong source fails alone, and the server starts
		warning = err.Error()
	case err != nil:
		return "", fmt.Errorf("%s %w", m.describe(rule, text), err)
	}
	if warning != "" && value != "" && ofServer && m.flag.Name == "admin-token" {
		warning += "; a changed admin token revokes the operator tokens and the keys of the operator's account"
	}
	if warning != "" {
		fmt.Fprintf(m.kong.Stderr, "warning: %s %s\n", name, terminal.Printable(warning))
	}
	return value, nil
}

func (m *settingMapper) apply(rule envvar.Rule, text string) (value, warning string, err error) {
	switch {
	case m.flag.Name == "backup-to":
		return readBackupTarget(rule, text)
	case rule.Kind == envvar.Path:
		return readPath(m.flag, rule, text)
	}
	return rule.Read(text)
}

// describe returns the subject of an error: the value, unless that may have a secret.
func (m *settingMapper) describe(rule envvar.Rule, text string) string {
	if m.command.Name != "serve" || rule.Kind == envvar.URL || m.flag.PlaceHolder == "SECRET" || strings.ContainsAny(text, "@?") {
		return "the value"
	}
	return fmt.Sprintf("%#.200q", text)
}

// usesVariable reports whether the flag belongs to the selected command, and no argument overrides it.
// The path of "check PATH" overrides the data directory.
func (m *settingMapper) usesVariable() bool {
	return slices.Contains(m.resetting.Flags(), m.flag) && !slices.ContainsFunc(m.resetting.Path, func(p *kong.Path) bool {
		return p.Flag == m.flag || p.Positional != nil && m.flag.Name == "data-dir"
	})
}
