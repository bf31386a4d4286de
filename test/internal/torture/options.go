//go:build linux

package torture

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"
)

// Options describe a run. Fields that are zero have the defaults named here.
type Options struct {
	Program string // path of the program that the nodes run first
	Other   string // path of another version of it, for [UpgradeAll]. Default: none
	Dir     string // parent of the nodes' directories

	// Nodes is 1 or 3. Default: 3. A single node runs as a standalone server.
	Nodes int

	// Away is how many sends are accepted while a node is down, for [CatchUp] and
	// [KillDuringCatchUp]. Default: 0, which excludes these events. With it the nodes keep a
	// short log, so that the node needs a snapshot afterwards.
	Away int

	Events int    // Default: 10
	Kinds  []Kind // events are drawn from these. Default: all that are possible here
	Seed   uint64 // seeds all random choices
	Rate   int    // sends per second. Default: 300

	// MaxSends bounds the sends that are in flight or being retried. Default: 512. A lower bound
	// slows the load down when the machine cannot sustain Rate.
	MaxSends int

	// ElectionTimeout is the nodes' --election-timeout. Default: the program's.
	ElectionTimeout time.Duration

	// MessageRate is the number of messages per second, beside the sends. Each goes to several
	// endpoints. Default: 0, no fan-out.
	MessageRate int

	// MaxFault bounds how long a node is cut off or paused. Default: 30 s.
	MaxFault time.Duration
	// RecoveryTimeout bounds the wait for full recovery after an event. Default: 2 min. It is
	// raised to MaxOutage.
	RecoveryTimeout time.Duration
	// MaxOutage is the longest allowed gap between accepted sends in an event that preserves a
	// majority. Default: 5 s.
	MaxOutage time.Duration
	// MaxRetry is how long a send's retries may fail during a rolling restart or upgrade. Default:
	// 2 s.
	MaxRetry time.Duration
	// CheckEvery is the number of events between comparisons of the nodes. Default: 10.
	CheckEvery int

	// Isolated reports that this process was started by a command prepared by [Isolate].
	Isolated bool

	// LogDir is an existing directory for the nodes' logs, a file each. Default: none.
	LogDir string

	Progress io.Writer // receives a line after each event. Default: none
}

func (o *Options) complete() error {
	o.Nodes = cmp.Or(o.Nodes, maxNodes)
	o.Events = cmp.Or(o.Events, 10)
	o.Rate = cmp.Or(o.Rate, 300)
	o.MaxSends = cmp.Or(o.MaxSends, 512)
	o.MaxFault = cmp.Or(o.MaxFault, 30*time.Second)
	o.RecoveryTimeout = cmp.Or(o.RecoveryTimeout, 2*time.Minute)
	o.MaxOutage = cmp.Or(o.MaxOutage, 5*time.Second)
	o.RecoveryTimeout = max(o.RecoveryTimeout, o.MaxOutage)
	o.MaxRetry = cmp.Or(o.MaxRetry, 2*time.Second)
	o.CheckEvery = cmp.Or(o.CheckEvery, 10)
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	if len(o.Kinds) == 0 {
		for _, k := range kinds {
			o.Kinds = append(o.Kinds, k.name)
		}
	}
	o.Kinds = o.possibleKinds()
	switch {
	case o.Program == "" || o.Dir == "":
		return errors.New("torture: Options.Program and Options.Dir are required")
	case o.Nodes != 1 && o.Nodes != maxNodes:
		return fmt.Errorf("torture: Options.Nodes is %d, want 1 or %d", o.Nodes, maxNodes)
	case len(o.Kinds) == 0:
		return errors.New("torture: none of the requested events is possible with these options")
	}
	return nil
}

// possibleKinds returns the kinds in o.Kinds that the other options allow.
func (o *Options) possibleKinds() (possible []Kind) {
	for _, name := range o.Kinds {
		if k := findKind(name); k != nil && o.allows(k) {
			possible = append(possible, name)
		}
	}
	return possible
}

func (o *Options) allows(k *kind) bool {
	switch {
	case k.needsIsolation && !o.Isolated, k.needsCluster && o.Nodes == 1:
		return false
	case k.name == UpgradeAll:
		return o.Other != ""
	case k.name == CatchUp, k.name == KillDuringCatchUp:
		return o.Away > 0
	}
	return true
}
