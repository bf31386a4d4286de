package bench

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/bench/report"
)

// againstRounds is the default number of rounds with --against. After four rounds the order has
// favoured neither build; see inOrder.
const againstRounds = 4

// addAgainst inserts the other build after the engine, unless Systems already lists it.
func (o *Options) addAgainst() {
	if o.Against == nil {
		return
	}
	if !o.Quick {
		setDefault(&o.Rounds, againstRounds)
	}
	if slices.Contains(o.Systems, report.Against) {
		return
	}
	if engine := slices.Index(o.Systems, report.Engine); engine >= 0 {
		o.Systems = slices.Insert(slices.Clone(o.Systems), engine+1, report.Against)
	}
}

// checkAgainst returns an error if the other build is not measured beside the engine.
func (o *Options) checkAgainst() error {
	measured := slices.Contains(o.Systems, report.Against)
	switch {
	case o.Against == nil && measured:
		return fmt.Errorf("bench: the system %q needs --against with a program", report.Against)
	case o.Against == nil && len(o.AgainstFlags) > 0:
		return errors.New("bench: --against-flag needs --against with a program")
	case o.Against == nil:
		return nil
	case o.URL != "":
		return errors.New("bench: --against and --url exclude each other: --against compares two programs that are both started here")
	case !measured || !slices.Contains(o.Systems, report.Engine):
		return fmt.Errorf("bench: --against needs the engine to compare with, and the systems are %v", o.Systems)
	}
	return nil
}

// forAgainst returns the options with which the other build is started and measured like
// the engine.
func (o Options) forAgainst() Options {
	o.Engine = []string{o.Against.Path}
	if len(o.AgainstFlags) > 0 {
		o.EngineFlags = slices.DeleteFunc(slices.Clone(o.AgainstFlags), func(flag string) bool { return flag == "" })
	}
	return o
}
