package engine

import (
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/protocol"
)

// Protocol is the newest version of the log's commands that this program reads. The nodes of a
// cluster exchange their versions.
//
// Version 2 adds trusted accounts and Policy.RetryOn. Version 3 adds records and messages.
// Version 4 makes a resend an attempt of the message's delivery.
const Protocol = protocol.Newest

// RequiredProtocol returns a version that each node needs to read the stored data. It detects
// records, but not the features of version 2.
func (e *Engine) RequiredProtocol() int {
	if version := e.state().Protocol(); version != 0 {
		return version
	}
	if e.state().Records().Used() {
		return protocol.Records
	}
	return 1
}

// ProtocolLog is implemented by a replicated Log, whose nodes may run neighboring releases.
type ProtocolLog = core.ProtocolLog

// UpgradeError reports that a feature needs a newer release on a node of the cluster.
type UpgradeError = core.UpgradeError
