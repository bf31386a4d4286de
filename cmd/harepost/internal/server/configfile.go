package server

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/textfile"
)

// maxConfigBytes bounds the file that --config names.
const maxConfigBytes = 1 << 20

// BeforeResolve is called by kong when the command line and the environment
// have been read: it adds the file that --config names, if any.
func (c *Cmd) BeforeResolve(ctx *kong.Context) error {
	node := ctx.Selected()
	flag := findFlag(node, "config")
	name, _ := ctx.FlagValue(flag).(string)
	if name == "" {
		return nil
	}
	text, err := textfile.Read(name, maxConfigBytes)
	if err != nil {
		return exit.Usagef("--config: %w", err)
	}
	settings, mistakes := parseConfigFile(string(text), node)
	for _, err := range mistakes {
		c.fileMistakes = append(c.fileMistakes, exit.Usagef("--config %s: %w", name, err))
	}
	if len(mistakes) > 0 && !canCheckOn(ctx, node, settings) {
		return c.fileMistakes[0]
	}
	ctx.AddResolver(configFile{name, settings})
	return nil
}

// canCheckOn reports whether --check is given and can continue after a mistake in the file. Without a data
// directory, kong would report only that, and not the line that was meant to set it.
func canCheckOn(ctx *kong.Context, node *kong.Node, settings map[string]setting) bool {
	check := findFlag(node, "check")
	_, hasDataDir := settings["data-dir"]
	return check != nil && ctx.FlagValue(check) == true && (hasDataDir || ctx.FlagValue(findFlag(node, "data-dir")) != "")
}

// AfterApply is called by kong when all flags have their values. It notes which ones the operator has set, and where.
func (c *Cmd) AfterApply(ctx *kong.Context) error {
	c.setIn = make(map[string]settingSource)
	for _, f := range ctx.Selected().Flags {
		if slices.ContainsFunc(f.Envs, func(name string) bool { return os.Getenv(name) != "" }) {
			c.setIn[f.Name] = inEnvironment
		}
	}
	for _, p := range ctx.Path {
		if p.Flag != nil && p.Resolved {
			c.setIn[p.Flag.Name] = inFile
		} else if p.Flag != nil {
			c.setIn[p.Flag.Name] = inCommandLine
		}
	}
	return nil
}

// A settingSource is where the value of a flag comes from.
type settingSource int

const (
	notSet settingSource = iota
	inFile
	inEnvironment
	inCommandLine
)

// isSet reports whether the operator has set a flag, even if to its default.
func (c *Cmd) isSet(flag string) bool { return c.setIn[flag] != notSet }

// adviseSetting words the step that gives a flag a new value in the place that has its present one. In
// another place the new value could be overridden, or be forgotten at the next start.
func (c *Cmd) adviseSetting(flag, value string) string {
	switch source := c.setIn[flag]; {
	case source == inEnvironment, source == notSet && c.Config == "" && c.setIn["data-dir"] == inEnvironment: // as in the image and the unit
		return "restart the server with HAREPOST_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) + "=" + value + " in its environment"
	case source != inCommandLine && c.Config != "":
		return "write `" + flag + " = " + value + "` in " + c.Config + " and restart the server"
	}
	return "start the server with --" + flag + " " + value
}

func findFlag(node *kong.Node, name string) *kong.Flag {
	for _, f := range node.Flags {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// nearFlags returns the flags that a mistyped name, or a variable's name, may mean.
func nearFlags(node *kong.Node, name string) []string {
	var names []string
	for _, f := range node.Flags {
		if isForFile(f) && !f.Hidden {
			names = append(names, f.Name)
		}
	}
	name = strings.TrimLeft(strings.TrimPrefix(name, "harepost-"), "-")
	if near := nearest.Names(name, names); len(near) > 0 {
		return near
	}
	return nearest.ByWords(name, names)
}

// A setting is one "flag = value" line of a configuration file.
type setting struct {
	line  int
	value string
	raw   string // the raw value, including quotes and comment
}

// parseConfigFile parses "flag = value" lines. Empty lines are skipped. A # at the start of a line
// or after white space begins a comment, except inside quotes. Names are case-insensitive and may
// use underscores for dashes. An unknown flag is an error, as is a flag that is set twice; only
// source adds up.
//
// Kong's TOML and YAML loaders cannot replace this: existing files have unquoted values and are
// valid in neither format. Values are validated here so that errors can name the line.
func parseConfigFile(text string, node *kong.Node) (settings map[string]setting, mistakes []error) {
	settings = make(map[string]setting)
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
	for i, line := range lines {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := addSetting(settings, line, i+1, node); err != nil {
			mistakes = append(mistakes, err)
		}
	}
	return settings, mistakes
}

// isForFile reports whether a config file may set a flag.
func isForFile(f *kong.Flag) bool { return f.Name != "config" && f.Name != "check" }

// addSetting parses the line with a number.
func addSetting(settings map[string]setting, line string, number int, node *kong.Node) error {
	written, whole, ok := strings.Cut(line, "=")
	if words := strings.Fields(written); !ok || strings.Contains(written, "://") || len(words) > 1 && findFlag(node, words[0]) != nil {
		// The equals sign may be part of a secret, so the line is not quoted.
		return fmt.Errorf("line %d is not \"flag = value\"", number)
	}
	written = strings.TrimSpace(written)
	name := strings.ReplaceAll(strings.ToLower(written), "_", "-")
	flag := findFlag(node, name)
	if flag == nil || !isForFile(flag) {
		return fmt.Errorf("line %d: there is no flag %q%s", number, written, nearest.Question(nearFlags(node, name)))
	}
	first, repeated := settings[flag.Name]
	if repeated && flag.Name != "source" {
		return fmt.Errorf("line %d: %s is set twice, first in line %d", number, flag.Name, first.line)
	}
	value, err := configValue(whole)
	mayBeSecret := flag.PlaceHolder == "SECRET" || flag.PlaceHolder == "TOKEN" || strings.Contains(whole, "://") || strings.Contains(whole, "@")
	if err != nil && mayBeSecret {
		err = errors.New("put one pair of quotes around the whole value") // err would show the secret
	}
	if err == nil {
		value = enumValue(flag, value)
		err = checkConfigValue(flag, value)
	}
	if err != nil {
		return fmt.Errorf("line %d: %s: %w", number, name, err)
	}
	if repeated {
		value = first.value + " " + value
	}
	settings[flag.Name] = setting{number, value, strings.TrimSpace(whole)}
	return nil
}

// configValue returns the value of a line without quotes and comment. text is what follows
// the equals sign.
func configValue(text string) (string, error) {
	value := strings.TrimSpace(text)
	if value == "" || value[0] != '"' && value[0] != '\'' {
		return strings.TrimSpace(withoutComment(text)), nil
	}
	quoted, rest, closed := strings.Cut(value[1:], value[:1])
	if !closed {
		return "", fmt.Errorf("the closing %s is missing in %s", value[:1], value)
	}
	if rest = strings.TrimSpace(withoutComment(rest)); rest != "" {
		return "", fmt.Errorf("%s follows the closing quote: put the quotes around the whole value", rest)
	}
	return quoted, nil
}

// withoutComment cuts text at the first # that follows a blank.
func withoutComment(text string) string {
	for i := 1; i < len(text); i++ {
		if text[i] == '#' && (text[i-1] == ' ' || text[i-1] == '\t') {
			return text[:i]
		}
	}
	return text
}

// enumValue returns the flag's own spelling of a value that differs only in case or quotes.
func enumValue(flag *kong.Flag, value string) string {
	if flag.Enum != "" {
		for _, word := range flag.EnumSlice() {
			if strings.EqualFold(word, pasted.Unquote(value)) {
				return word
			}
		}
	}
	return value
}

// checkConfigValue returns the error that kong would return for the value.
func checkConfigValue(flag *kong.Flag, value string) error {
	if flag.Enum != "" && !slices.Contains(flag.EnumSlice(), value) {
		return fmt.Errorf("it must be one of %s, not %q", strings.Join(flag.EnumSlice(), ", "), value)
	}
	return flagvalue.Try(flag, value)
}

// A configFile gives kong the file's values for flags that neither the command
// line nor the environment set. (kong would let them win over the environment.)
type configFile struct {
	name     string
	settings map[string]setting
}

// Validate is part of kong.Resolver; the names were checked while reading.
func (configFile) Validate(*kong.Application) error { return nil }

// Resolve is part of kong.Resolver.
func (c configFile) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	s, ok := c.settings[flag.Name]
	if !ok {
		return nil, nil
	}
	for _, env := range flag.Envs {
		if _, set := os.LookupEnv(env); set {
			return nil, nil
		}
	}
	if flag.Name == "data-dir" {
		if err := s.checkFormerDataDir(); err != nil {
			return nil, exit.Usagef("--config %s: line %d: %w", c.name, s.line, err)
		}
	}
	return s.value, nil
}

// checkFormerDataDir prevents an empty start after an upgrade. Releases without trailing comments
// treated the comment as part of the directory's name, so the data may be stored under that name.
func (s setting) checkFormerDataDir() error {
	if s.raw == s.value || !datadir.HasData(s.raw) {
		return nil
	}
	return fmt.Errorf("data-dir is %q, and the rest of the line is a comment. But the directory %q holds data of an earlier release, "+
		"for which the comment was a part of the name. Rename that directory to %q, or write its whole name in quotes",
		s.value, s.raw, s.value)
}
