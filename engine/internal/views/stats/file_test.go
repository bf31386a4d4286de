package stats

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

func TestFilesKeepTheirBytes(t *testing.T) {
	c, now := newCollector(t), coretest.Start.UnixMilli()
	owner := account.Account{ID: 7, Secrets: []account.Secret{{}}}
	coretest.Commit(t, c.core, command.AppendCreateAccount(nil, &owner, &account.Key{Account: 7}))
	hour := bucket{hourOf(now), 1, 2, 3, 4, 6, 5, histogram[uint32]{1: 6, 53: 7}}
	ranked := ranking{hour: 1, floor: 2, counters: []counter{{Subject{7, fanout.ID{3}}, 4, 5}}}
	ranked.past = ranked.appendHour(nil)
	c.since, c.series[7] = coretest.Start, &series{index: 8, current: hour, others: hour.append(nil), customers: &customerCounts{
		messages: ranked, suspects: map[fanout.ID]suspect{{1}: {failures: 2, until: now}},
	}}
	c.resultsOf(7).succeededAt[1] = now
	c.resultsOf(7).failing[2] = &FailingLane{
		state.Lane{Account: 7, Destination: 2}, lane.Name{Kind: lane.Flow, Text: "a"}, 3,
		Streak{4, 5, 6, "b", 503, delivery.ID{}, 0}, []URLStreak{{Streak{7, now, 8, "c", 404, delivery.ID{1}, 0}, 9, true}},
		[]DeliveryStreak{{Streak{7, now, 8, "c", 404, delivery.ID{1}, 0}, true, false}},
	}
	want, err := os.ReadFile("testdata/files.hex")
	for range 2 { // the second round saves what the first has loaded
		var lanes bytes.Buffer
		_ = c.encodeLanes(&lanes)
		hours := encoded(t, c)
		if got := fmt.Sprintf("%x\n%x\n", hours, &lanes); got != strings.ReplaceAll(string(want), "\r", "") {
			t.Fatalf("got\n%swant\n%s%v", got, want, err)
		}
		c.dirty = true
		if err := c.Save(); err != nil {
			t.Fatal(err)
		}
		c = reopen(c)
	}
}

func TestFirstVersionOfTheLanesFileIsRead(t *testing.T) {
	file, err := hex.DecodeString("010000000000000007000000000000000180e8ead6c16800000000000000000700000000000000020601020161080a0cee0701620e80e8ead6c16810a8060163000000000000000901")
	must.NoError(t, err)
	c := newCollector(t)
	must.NoError(t, c.decodeLanes(file))
	f := c.FailingLanes(7)[0]
	must.Equal(t, "the lane", fmt.Sprint(f.Name.Text, f.Whole.HTTPStatus, f.URLs[0].URL, f.URLs[0].Isolated, len(f.Deliveries)), "a503 9 true 0")
}

func TestSecondVersionOfTheHoursFileIsRead(t *testing.T) {
	file, err := hex.DecodeString("0280e8ead6c16800000000000000070888f13c020406080a828080808080801006071288f13c020406080a8280808080808010060754020417070300000000000000000000000000000000000000080a1a020417070300000000000000000000000000000000000000080a0000000001000000000000000000000000000000000000000480e8ead6c168ffffffffffffffff00000000000000000000")
	must.NoError(t, err)
	c := newCollector(t)
	must.NoError(t, c.decode(file))
	must.Equal(t, "the hour", c.series[7].current, bucket{hourOf(coretest.Start.UnixMilli()), 1, 2, 3, 4, 0, 5, histogram[uint32]{1: 6, 53: 7}})
}
