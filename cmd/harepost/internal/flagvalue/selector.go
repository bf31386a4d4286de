package flagvalue

import (
	"errors"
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
