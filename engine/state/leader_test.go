package state

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

// A leader generates a random log with every kind of command. Like an engine, it proposes commands
// from what its own state shows, and commits them a little later. So attempts, changes, erasures and
// retention overtake each other. Unlike a modelLog, it predicts no results.
type leader struct {
	t     *testing.T
	rng   *rand.Rand
	state *State

	now       int64  // Unix milliseconds
	sequence  uint64 // of the last id
	accounts  []account.ID
	records   map[account.ID][]delivery.Record // of the proposed deliveries, oldest first
	jobs      map[account.ID]job.ID            // the newest job of each account
	isOrdered [leaderEndpoints]bool

	proposals    []proposal // not yet committed
	maxProposals int
	log          []Entry
	tookEffect   map[command.Kind]bool // a command of the kind was committed and not ignored
}

// A proposal is a command that is not yet in the log.
type proposal struct {
	command      []byte
	attemptOf    delivery.ID // zero unless the command records an attempt
	dropsHistory bool
}

// leaderActions has what a leader can do for an account, and how often. Each kind of command needs
// an action that proposes it.
var leaderActions = []struct {
	weight int
	do     func(*leader, account.ID)
}{
	{14, (*leader).send},
	{14, (*leader).sendMessage},
	{70, (*leader).attempt},

	{8, (*leader).replay},
	{8, (*leader).cancelOrPurge},
	{14, (*leader).amend},
	{8, (*leader).resend},
	{2, (*leader).erase},
	{2, (*leader).expunge},
	{1, (*leader).startJob},

	{4, (*leader).changeQueue},
	{1, (*leader).changeEndpoint},
	{1, (*leader).changeLane},
	{1, (*leader).changeAccount},
	{1, (*leader).changeRecords},
	{1, (*leader).replaceAccount},

	{4, (*leader).dropOldData},
	{3, (*leader).keepKeyIndex},
	{2, (*leader).closePeriod},
	{3, (*leader).releaseOrders},
	{3, (*leader).sweepAccounts},
	{1, (*leader).skipHours},
}

// newLeader returns a leader with two accounts and no protocol in effect.
func newLeader(t *testing.T, rng *rand.Rand) *leader {
	l := &leader{
		t: t, rng: rng, now: epoch.UnixMilli(),
		// With no deliveries in memory, the disk queue shows all possible attempts.
		state:        openState(t, vfs.NewMem(), Options{InMemoryBytes: 1, MemTableBytes: 4 << 20}),
		records:      make(map[account.ID][]delivery.Record),
		jobs:         make(map[account.ID]job.ID),
		maxProposals: rng.IntN(8),
		tookEffect:   make(map[command.Kind]bool),
	}
	l.createAccount()
	l.createAccount()
	return l
}

// oldestProtocolCommands is how many commands of a random log precede its first protocol, at least.
const oldestProtocolCommands = 150

// randomLog returns the log of a cluster that begins with release 0.2.0, and is upgraded to a random
// protocol and then to the newest. It fails the test unless every kind of command takes effect.
func randomLog(t *testing.T, rng *rand.Rand) []Entry {
	l := newLeader(t, rng)
	l.run(oldestProtocolCommands, command.KindResend)

	l.useProtocol(protocol.Release0_3 + rng.IntN(protocol.Newest-protocol.Release0_3))
	l.isOrdered[1] = true
	l.run(100)

	l.useProtocol(protocol.Newest)
	var allKinds []command.Kind
	for kind, apply := range applyFuncs {
		if apply != nil {
			allKinds = append(allKinds, command.Kind(kind))
		}
	}
	l.run(500, allKinds...)
	return l.log
}

// run commits at least minCommands, and continues until the required kinds have taken effect.
func (l *leader) run(minCommands int, required ...command.Kind) {
	const maxCommands = 20_000
	for end := len(l.log) + minCommands; len(l.log) < end || len(required) > 0; {
		if len(l.log) > maxCommands {
			l.t.Fatalf("no command of the kinds %d has taken effect among %d: add them to leaderActions", required, maxCommands)
		}
		l.now += 1 + l.rng.Int64N(300)
		l.act()
		l.commitAllBut(l.maxProposals)
		required = slices.DeleteFunc(required, func(k command.Kind) bool { return l.tookEffect[k] })
	}
	l.commitAllBut(0)
	mustBeConsistent(l.t, l.state)
}

// act runs a random action for a random account.
func (l *leader) act() {
	total := 0
	for _, action := range leaderActions {
		total += action.weight
	}
	n := l.rng.IntN(total)
	for _, action := range leaderActions {
		if n < action.weight {
			action.do(l, oneOf(l.rng, l.accounts...))
			return
		}
		n -= action.weight
	}
}

func (l *leader) propose(cmd []byte) { l.proposals = append(l.proposals, proposal{command: cmd}) }

// commitAllBut commits proposals in random order, until at most n are left.
func (l *leader) commitAllBut(n int) {
	for len(l.proposals) > n {
		i := l.rng.IntN(len(l.proposals))
		// No attempt overtakes a planned drop of the history. The drop could delete the attempt without
		// its response, which Verify reports until the next drop.
		drop := slices.IndexFunc(l.proposals, func(p proposal) bool { return p.dropsHistory })
		if drop >= 0 && !l.proposals[i].attemptOf.IsZero() {
			i = drop
		}
		l.commit(l.proposals[i].command)
		l.proposals = slices.Delete(l.proposals, i, i+1)
	}
}

func (l *leader) commit(cmd []byte) {
	batch := []Entry{{Index: uint64(len(l.log)) + 1, Command: cmd}}
	l.log = append(l.log, batch...)
	must.NoError(l.t, l.state.Apply(batch))
	if !batch[0].Ignored {
		l.tookEffect[batch[0].kind] = true
	}
	if len(l.log)%100 == 0 { // before retention drops an inconsistent row
		mustBeConsistent(l.t, l.state)
	}
}

func (l *leader) useProtocol(version int) {
	l.commit(command.AppendUseProtocol(nil, version, protocol.StampOf(version).Release))
}

// has reports whether the commands of a protocol may be proposed.
func (l *leader) has(version int) bool { return l.state.Protocol() >= version }

func (l *leader) newID() delivery.ID {
	l.sequence = max(l.sequence+1, delivery.Sequence(time.UnixMilli(l.now)))
	return delivery.MakeID(l.sequence, l.rng.Uint64())
}

func (l *leader) oneIn(n int) bool { return l.rng.IntN(n) == 0 }

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }
