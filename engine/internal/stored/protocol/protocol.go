// Package protocol lists the versions of the log's commands and of the state that they build.
//
// Versions 2 and 3 only add commands. From version 4 on, an activation command puts the version into
// effect at one index of the log, so existing commands may change their meaning from that index on.
// The activation command and the state both store the name of the first release that can read them,
// so that an older program can name that release in its error message.
//
// A leader puts [Base] into effect before it accepts anything, so no feature up to that version asks
// for it. A later version prevents a downgrade to the last release. The leader therefore activates
// it with its first use, and only once every node can read it. A new store has nothing to return to,
// and starts at [Newest] if every node reads that.
package protocol

import (
	"errors"
	"fmt"
)

// The versions. A feature that older nodes cannot read joins Newest until that is released, and
// then gets a new version. A version holds all that its release adds, and so has its name.
const (
	First       = 1
	Trust       = 2  // trusted accounts, Policy.RetryOn and idempotency keys without quotes
	Records     = 3  // records, messages and extended job filters
	Release0_3  = 4  // one delivery for a message at an endpoint, whose status the history mirrors
	Release0_4  = 5  // a replayed dead letter that blocks its order goes after the older replayed ones; lineages; work names its key; cron of other dialects
	Release0_5  = 6  // a body may be compressed before it is encrypted
	Release0_7  = 7  // a change may add a manual attempt, also to a send
	Release0_8  = 8  // a later time withdraws that attempt
	Release0_11 = 9  // an account's policy may leave the number of attempts to the default; a trim may keep dead letters; a send that was once delivered blocks no order; a job as of its dry run, or by a text in the payload; a catch-up; the history notes a skip; wildcards in an endpoint's event types
	Release0_12 = 10 // a policy says which of its fields are defaults; an attempt has its kind of failure; a run has the time of the next; idempotency keys are indexed; exports; the count of a dry run; the time of a new target; a canceled message is not failed; test events are not counted; a job for a caller that sees masked URLs; a stored response has the digest of its request

	// Base is the newest version that the last release reads, and so every node of a cluster.
	Base = Release0_11

	// Newest is the newest version that this program reads.
	Newest = Release0_12
)

// releases names the first release that reads each version that a command puts into effect.
var releases = [Newest + 1]string{Release0_3: "0.3.0", Release0_4: "0.4.0", Release0_5: "0.5.0", Release0_7: "0.7.0", Release0_8: "0.8.0", Release0_11: "0.11.0", Release0_12: "0.12.0"}

// StampOf returns the stamp of a version. It is zero if no command puts the version into effect.
func StampOf(version int) Stamp {
	if version < Release0_3 {
		return Stamp{}
	}
	return Stamp{Version: version, Release: releases[version]}
}

// A Need is the version that some data needs, with the name of the feature that needs it. It is
// zero if every version will do.
type Need struct {
	Version int
	Feature string
}

// Raise makes n the higher of two needs.
func (n *Need) Raise(other Need) {
	if other.Version > n.Version {
		*n = other
	}
}

// A Stamp is the version that is in effect, with the first release that reads it. It is zero below
// Release0_3.
type Stamp struct {
	Version int
	Release string
}

// ErrNewer means that data is intact, but needs a later release.
var ErrNewer = errors.New("the data was written by a newer release")

// Check returns ErrNewer, with the release to install, if this program cannot read data with the
// stamp.
func (s Stamp) Check() error {
	if s.Version > Newest {
		return fmt.Errorf("%w: it needs harepost %s or later", ErrNewer, s.Release)
	}
	return nil
}
