package raftstore

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

// A follower makes no lookups, so its filter must learn the keys from the log.
func TestNewLeaderFindsDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms, ctx := openMembers(t, nil), t.Context()
		a, err := leaderOf(ms).eng.Accounts().Create(ctx, "a")
		must(t, err)
		_, _, err = leaderOf(ms).eng.Catalog().CreateApp(ctx, a.Account.ID, fanout.App{Name: "Shop", UID: "shop"}, false)
		must(t, err)
		create := func(eventID int, key *[16]byte) (fanout.ID, bool, error) {
			m := fanout.Message{EventType: "a", EventID: fmt.Sprint(eventID), Payload: []byte("{}")}
			created, replayed, err := leaderOf(ms).eng.Messages().Create(ctx, a.Account.ID, "shop", &m, 0, key)
			return created.ID, replayed, err
		}
		var ids []fanout.ID
		for round := range 6 {
			id, _, err := create(round, &[16]byte{byte(round)})
			must(t, err)
			ids = append(ids, id)
			before := leaderOf(ms)
			must(t, before.node.raft.LeadershipTransfer().Error())
			if time.Sleep(3 * time.Second); leaderOf(ms) == before {
				t.Fatal("the leader has not changed")
			}
			for n, want := range ids {
				if got, replayed, err := create(n, &[16]byte{byte(n)}); err != nil || !replayed || got != want {
					t.Errorf("round %d: the key of message %d gives %v, %t, %v", round, n, got, replayed, err)
				}
				if _, _, err := create(n, nil); !errors.Is(err, fanout.ErrConflict) {
					t.Errorf("round %d: the event id of message %d gives %v", round, n, err)
				}
			}
		}
	})
}
