package flagvalue

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/alecthomas/kong"
)

// A Selector is the value of a filter flag. It must not be empty, or an unset variable in a script
// would select everything.
type Selector string

// UnmarshalText parses the flag's value.
func (s *Selector) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return errors.New("must not be empty: leave the flag out to select everything")
	}
	*s = Selector(text)
	return nil
}

// checkRepeat notices a filter of one value that is given again with another one, of which kong keeps only
// the last. A filter is a Selector, or has the tag filter. A bulk command, which is one with --dry-run,
// refuses it, because it would act on more than was meant.
func (m *settingMapper) checkRepeat(value string) error {
	isFilter := m.flag.Target.Type() == reflect.TypeFor[Selector]() || m.flag.Tag.Has("filter")
	if !isFilter || m.isTrial || m.resetting != nil {
		return nil
	}
	earlier := m.earlier
	m.earlier = value
	switch {
	case earlier == "" || earlier == value:
	case slices.ContainsFunc(m.command.Flags, func(f *kong.Flag) bool { return f.Name == "dry-run" }):
		return fmt.Errorf("it takes one value, but has %q and %q, so nothing was done: run the command once for each value", earlier, value)
	default:
		fmt.Fprintf(m.kong.Stderr, "warning: --%s takes one value, so %q is ignored, and only %q counts\n", m.flag.Name, earlier, value)
	}
	return nil
}
