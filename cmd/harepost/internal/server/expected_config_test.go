package server

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/expected"
)

// A config key counts as supported only if it changes its flag; being parsed is not enough.
func TestConfigKeysAreAsExpected(t *testing.T) {
	items := expected.Items{}
	file := filepath.Join(t.TempDir(), "harepost.conf")
	for _, flag := range serveFlags(t, file, "") {
		set := serveFlags(t, file, flag.Name+" = "+otherValue(flag))
		if set != nil && fmt.Sprint(set[flag.Name].Target) != fmt.Sprint(flag.Target) {
			items.Add(flag.Name)
		}
	}
	expected.File(t, "config-keys.txt", items.String())
}

// serveFlags returns the flags of serve after it has read a config file with this
// line, or nil if it refuses the line.
func serveFlags(t *testing.T, file, line string) map[string]*kong.Flag {
	t.Helper()
	cmdtest.WriteFile(t, file, []byte(line))
	var c struct { // a model with only serve builds quickly and reads no variables
		Serve Cmd `cmd:""`
	}
	k, err := kong.New(&c, kong.NoDefaultHelp())
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--config", file}
	if !strings.HasPrefix(line, "data-dir") {
		args = append(args, "--data-dir", "data")
	}
	if _, err := k.Parse(args); err != nil {
		return nil
	}
	flags := map[string]*kong.Flag{}
	for _, flag := range k.Model.Children[0].Flags {
		flags[flag.Name] = flag
	}
	return flags
}

// otherValue returns a valid value for the flag that differs from its default.
func otherValue(flag *kong.Flag) string {
	for _, value := range append(flag.EnumSlice(), "true", "7", "7s", "x") {
		if value != "" && value != flag.Default && checkConfigValue(flag, value) == nil {
			return value
		}
	}
	return ""
}
