package engine

import (
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// Protocol is the newest version of the log's commands that this program reads. The nodes of a
// cluster exchange their versions. Package engine/internal/stored/protocol lists them.
const Protocol = protocol.Newest

// RequiredProtocol returns a version that each node needs to read the stored data. It detects
// records, but not the features of protocol.Trust.
func (e *Engine) RequiredProtocol() int {
	if version := e.state().Protocol(); version != 0 {
		return version
	}
	if e.state().Records().Used() {
		return protocol.Records
	}
	return protocol.First
}

// ProtocolLog is implemented by a replicated Log, whose nodes may run neighboring releases.
type ProtocolLog = core.ProtocolLog

// UpgradeError reports that a feature needs a newer release on a node of the cluster.
type UpgradeError = core.UpgradeError
