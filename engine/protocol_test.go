package engine

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/test/must"
)

// A leader's first command puts at least the last release's protocol version into effect. In a new store, it chooses
// the newest version that every node reads.
func TestNewStoreStartsAtTheNewestProtocolThatEveryNodeReads(t *testing.T) {
	t.Parallel()
	for _, version := range []int{protocol.Base, protocol.Newest} {
		checkFirstProtocol(t, version)
	}
}

// checkFirstProtocol checks that the first command puts a version into effect, and that the next leader keeps it.
func checkFirstProtocol(t *testing.T, version int) {
	log := newSharedLog(1)
	log.hasOlderNode.Store(version < protocol.Newest)
	first, second := log.member(), log.member()
	old, next := openMember(t, first, vfs.NewMem()), openMember(t, second, vfs.NewMem())
	must.Equal(t, "the protocol without a leader", old.RequiredProtocol(), 0)
	first.lead(t)
	newAccount(t, old)
	first.follow(t)
	log.hasOlderNode.Store(false)
	second.lead(t)
	must.Equal(t, "the protocol of the next leader", next.RequiredProtocol(), version)

	log.mu.Lock()
	defer log.mu.Unlock()
	for i, entry := range log.entries {
		kind, _, _ := command.Parse(entry[0])
		if (kind == command.KindUseProtocol) != (i == 0) {
			t.Errorf("entry %d has a command of kind %d", i+1, kind)
		}
	}
}

// A later protocol version is refused until every node reads it.
func TestVersionThatANodeCannotReadIsRefusedWithItsName(t *testing.T) {
	t.Parallel()
	m := newSharedLog(1).member()
	e := openMember(t, m, vfs.NewMem())
	m.lead(t)
	err := e.core.RequireProtocol(protocol.Need{Version: Protocol + 1, Feature: "colors"})
	if refusal, ok := errors.AsType[*UpgradeError](err); !ok || *refusal != (UpgradeError{Feature: "colors", Node: "n1"}) {
		t.Errorf("the error is %v", err)
	}
}
