package engine

import (
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// Protocol is the newest version of the log's commands that this program reads. The nodes of a
// cluster exchange their versions. Package engine/internal/stored/protocol lists them.
const Protocol = protocol.Newest

// BaseProtocol is the version that every leader puts into effect, so every node must read it.
const BaseProtocol = protocol.Base

// RequiredProtocol returns the version that each node needs to read the stored data.
func (e *Engine) RequiredProtocol() int { return e.state().Protocol() }

// UpgradeError reports that a feature needs a newer release on a node of the cluster.
type UpgradeError = core.UpgradeError
