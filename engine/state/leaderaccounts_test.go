package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/test/must"
)

// This file has the leader's actions that configure accounts and drop their data.

func accountWithID(a account.ID) *account.Account {
	return &account.Account{ID: a, Secrets: []account.Secret{{Text: "whsec_eA=="}}}
}

func (l *leader) createAccount() {
	a := account.ID(len(l.log) + 1)
	l.accounts = append(l.accounts, a)
	l.commit(command.AppendCreateAccount(nil, accountWithID(a), &account.Key{Account: a, ID: 1}))

	// An account with messages always has a record, and upgradeHistory relies on that.
	c := command.Records{Account: a}
	c.Put(recordKey(0), l.recordValue())
	l.commit(command.AppendRecords(nil, &c))
}

// replaceAccount deletes an account and creates another. It spares the first, whose data grows old.
func (l *leader) replaceAccount(a account.ID) {
	if a != l.accounts[0] {
		l.propose(command.AppendDeleteAccount(nil, a, l.now))
		l.accounts = slices.DeleteFunc(l.accounts, func(other account.ID) bool { return other == a })
		l.createAccount()
	}
}

func (l *leader) sweepAccounts(account.ID) {
	for _, a := range l.state.dir.Deleted() {
		l.propose(command.AppendSweepAccount(nil, a, 5))
	}
}

// changeAccount changes an account's rate, keys and domains.
func (l *leader) changeAccount(a account.ID) {
	changed := accountWithID(a)
	changed.RatePerMinute = l.rng.IntN(100)
	l.propose(command.AppendPutAccount(nil, changed))
	l.propose(command.AppendPutDataKey(nil, a, fmt.Append(nil, "wrapped at ", l.now)))

	key := account.KeyID(l.now)
	l.propose(command.AppendCreateKey(nil, &account.Key{Account: a, ID: key}))
	l.propose(command.AppendTouchKeys(nil, []command.KeyUse{{Account: a, Key: key, At: l.now}}))
	l.propose(command.AppendRevokeKey(nil, a, oneOf(l.rng, 1, key)))

	l.propose(command.AppendPutDomain(nil, &account.Domain{Account: a, Name: l.randomTarget().Host}))
	l.propose(command.AppendDeleteDomain(nil, a, l.randomTarget().Host))
}

func (l *leader) changeLane(a account.ID) {
	target := l.randomTarget()
	set := lane.Setting{Account: a, Destination: target.Destination(), Name: lane.HostName(&target), Paused: l.oneIn(2)}
	hasQuota := l.has(protocol.Release0_3) && !l.oneIn(4)
	if hasQuota {
		set.Quota = lane.Quota{Limit: 100, Period: time.Hour}
	}
	l.propose(command.AppendPutLane(nil, &set))
	if hasQuota {
		used := lane.Usage{Period: 1, Since: l.now, Attempts: 1 + l.rng.IntN(100)}
		l.propose(command.AppendUseQuota(nil, &command.UseQuota{Account: a, Destination: set.Destination, Used: used}))
	}
}

func (l *leader) changeQueue(a account.ID) {
	if l.oneIn(3) {
		l.propose(command.AppendDeleteQueue(nil, a, leaderQueue))
		return
	}
	change := lane.QueueChange{Parallelism: l.rng.IntN(4), Paused: new(l.oneIn(3))}
	l.propose(command.AppendPutQueue(nil, &command.PutQueue{Account: a, Name: leaderQueue, At: l.now, Change: change}))
}

func (l *leader) changeEndpoint(account.ID) {
	l.isOrdered[l.rng.IntN(leaderEndpoints)] = l.has(protocol.Release0_3) && l.oneIn(2)
}

func (l *leader) changeRecords(a account.ID) {
	l.propose(command.AppendRecords(nil, new(l.randomRecords(a))))
}

// randomRecords returns a change of any record except the account's first.
func (l *leader) randomRecords(a account.ID) command.Records {
	c := command.Records{Account: a}
	n := byte(1 + l.rng.IntN(3))
	switch l.rng.IntN(4) {
	case 0:
		c.Delete(recordKey(n))
	case 1:
		c.DeleteRange(recordKey(n), recordKey(n+2))
	default:
		c.Put(recordKey(n), l.recordValue())
	}
	return c
}

// recordKey returns the key of a record that is a number and refers to no other record.
func recordKey(n byte) []byte { return append(record.Rate.Key(), n) }

func (l *leader) recordValue() []byte { return record.EncodeNumber(l.rng.Uint64()) }

// dropOldData proposes one of the commands of retention.
func (l *leader) dropOldData(a account.ID) {
	before := l.now - l.rng.Int64N(30_000)
	switch l.rng.IntN(4) {
	case 0:
		l.propose(command.AppendRetain(nil, &command.Retain{Last: a, Finished: before, Dead: before, Idempotency: before}))
	case 1:
		l.propose(command.AppendDropBodies(nil, &command.DropBodies{Last: a, Before: before}))
	case 2:
		l.propose(command.AppendTrim(nil, &command.Trim{First: a, Last: a, Accepted: before, KeepDead: l.has(protocol.Release0_11) && l.oneIn(2)}))
	case 3:
		cutoffs := HistoryCutoffs{Before: before, Expired: l.now, Arrived: l.now, EventIDs: l.oneIn(2)}
		_, err := l.state.PlanDropHistory(a, cutoffs, func(c *command.DropHistory) error {
			l.proposals = append(l.proposals, proposal{command: command.AppendDropHistory(nil, c), dropsHistory: true})
			return nil
		})
		must.NoError(l.t, err)
	}
}

// releaseOrders unblocks the ordering keys whose dead letters were dropped.
func (l *leader) releaseOrders(account.ID) {
	abandoned, _, err := l.state.Abandoned(OrderID{}, 10)
	must.NoError(l.t, err)
	for _, c := range abandoned {
		c.At = l.now
		l.propose(command.AppendReleaseOrder(nil, &c))
	}
}

// skipHours lets data expire. No proposal waits that long for its commit.
func (l *leader) skipHours(account.ID) {
	l.commitAllBut(0)
	l.now += l.rng.Int64N(20 * time.Hour.Milliseconds())
}

func (l *leader) keepKeyIndex(a account.ID) {
	if !l.has(protocol.Release0_12) {
		return
	}
	periods, err := l.state.KeyPeriods(a)
	must.NoError(l.t, err)
	c := command.KeyIndex{Account: a, SplitAt: uint32(l.now / 1000)}
	if _, hasBegun := l.state.KeysIndexedFrom(); !hasBegun {
		c = command.KeyIndex{Begin: true, From: l.newID()}
	} else if len(periods) > 0 && l.oneIn(2) {
		c.Drop = periods[0]
		c.Own, _, err = l.state.KeysThatOutlive(a, c.Drop, delivery.ID{})
	} else {
		c.Gone, _, err = l.state.GoneOwnKeys(a, command.OwnKey{}, 10)
	}
	must.NoError(l.t, err)
	l.propose(command.AppendKeyIndex(nil, &c))
}

func (l *leader) closePeriod(a account.ID) {
	if l.has(protocol.Release0_12) {
		l.propose(command.AppendEnded(nil, &command.Ended{Fence: l.now, Account: a, DeadUntil: oneOf(l.rng, 0, l.now)}))
	}
}
