package state

import (
	"strings"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// ErrNewer means that the state or a command is intact, but needs a later release. The error's text
// names that release.
var ErrNewer = protocol.ErrNewer

// Protocol returns the version of the commands in effect, or 0 if that is below protocol.Release0_3.
func (s *State) Protocol() int { return int(s.protocol.Load()) }

// mirrors reports whether protocol.Release0_3 is in effect. Until then, the log is one of release
// 0.2.0, and the applier writes the rows that upgradeHistory expects.
func (ap *applier) mirrors() bool { return ap.stamp.Version >= protocol.Release0_3 }

// useProtocol puts a version into effect. The command has a batch of its own.
func (ap *applier) useProtocol(_ *writeBatch, e *Entry, version int, release string) error {
	if e.Ignored = version <= ap.stamp.Version; e.Ignored {
		return nil
	}
	mirrored := ap.mirrors()
	ap.stamp = (protocol.Stamp{Version: version, Release: strings.Clone(release)})
	if mirrored {
		return nil
	}
	return ap.upgradeHistory()
}
