package svixtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// wantBehind waits until the application's only condition is consumer_behind with a text. Without a
// text it must have none.
func (p poller) wantBehind(text string) {
	p.app.T.Helper()
	svixuser.WaitFor(p.app.T, "the condition: "+text, func() bool {
		list := p.get("/conditions").Items()
		return text == "" && len(list) == 0 ||
			text != "" && len(list) == 1 && list[0].Text("kind") == "consumer_behind" && strings.Contains(list[0].Text("cause"), text)
	})
}

// A consumer that is away is a condition before its messages expire, and learns how many it has missed.
func TestConsumerIsBehindBeforeRetentionAndCountsMissedAfter(t *testing.T) {
	t.Parallel()
	for name, period := range map[string]time.Duration{"whole days": 10 * day, "part of a day": 10 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			s, org := serve(t, "--retention-messages="+period.String(), "--svix-disable-after=1h")
			p := newPoller(org.NewApp())
			p.poll("away" + fromLatest)
			p.send(3)
			p.wantBehind("")
			s.advance(period * 6 / 10)
			p.wantBehind("away, for which 3 messages wait")
			lag := p.get(consumersPath).Only().Has(`{"waiting":3,"missed":0}`)
			must.Equal(t, "time until the drop", lag.Time("dropsAt").Sub(lag.Time("oldestAt")), period)

			kept := p.send(1)[0]
			s.advance(period * 6 / 10)
			s.restart() // retention runs at a start
			p.wantBehind("retention has dropped 3 unread messages")
			p.get("/endpoint/@").Has(`{"disabled":false}`)
			p.drain("new", kept).Has(`{"missed":null}`)
			p.drain("away", kept).Has(`{"missed":3}`)
			p.poll("away").Lists().Has(`{"missed":null}`)
			p.get(consumersPath).Items()[0].Has(`{"name":"away","waiting":0,"missed":3}`)
			s.advance(day)
			p.wantBehind("")
			s.stopAndCheck()
		})
	}
}

func TestEndpointWithoutConsumerIsBehindUntilItIsRead(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	p.send(1)
	s.advance(46 * day)
	p.wantBehind("has no consumer, and 1 message waits")
	p.get("/poller/@?iterator=" + p.get("/poller/@").Count(1).Text("iterator")).Lists()
	p.wantBehind("")
	p.get("/endpoint/@/health").Has(`{"state":"healthy","waiting":0}`)
}

func TestPayloadStaysUntilAllConsumersHaveConfirmed(t *testing.T) {
	s, org := serve(t, "--retention-payload=1h")
	p := newPoller(org.NewApp())
	first := p.app.Send("a")
	p.drain("slow", first.ID)
	second := p.send(1)[0]
	p.drain("fast", first.ID, second)
	s.advance(3 * time.Hour)
	s.restart()
	svixuser.WaitFor(t, "the payload to be dropped", func() bool { return first.Read("").Field("payload").Object["expired"] == true })
	p.poll("slow").Only().Has(`{"payload":%s,"expired":null}`, svixuser.Payload)
	p.poll("new").Lists(first.ID, second).Items()[0].Has(`{"expired":true}`)
}

func TestOffsetFromBeforeARestoreConfirmsNothing(t *testing.T) {
	t.Parallel()
	for name, behind := range map[string]time.Duration{"right clock": 0, "clock is behind": time.Hour} {
		t.Run(name, func(t *testing.T) {
			s, org := serve(t)
			p, backup := newPoller(org.NewApp()), filepath.Join(t.TempDir(), "backup.tar")
			p.drain("c", p.send(1)...)
			unread := p.send(1)[0]
			cmdtest.WriteFile(t, backup, []byte(org.Admin().Read("/v1/backup").Body))
			s.advance(behind)
			page := p.drain("c", unread, p.send(1)[0])
			lost, iterator := page.Items()[1], "?iterator="+page.Text("iterator")
			restore := func(asCopy bool) {
				s.stop()
				s.dir = filepath.Join(t.TempDir(), "data")
				run(t, &offline.RestoreCmd{File: backup, Dir: s.dir, Copy: asCopy})
				s.start()
			}
			s.stop()
			s.advance(-behind)

			restore(true)
			refusal := p.do("GET", consumersPath+"/c", "").Mentions("copy")
			refusal.Require(refusal.Status >= 400, "want a refusal")

			restore(false)
			p.commit("c", lost).Invalid("body", "offset")
			added := p.send(1)[0]
			p.commit("c", lost).Invalid("body", "offset")
			p.get("/poller/@" + iterator).Lists(added)
			p.get("/poller/@/consumer/c"+iterator).Lists(unread, added)
			p.drain("c", unread, added)
			s.stopAndCheck()
		})
	}
}

func TestEndpointOfListenDoesNotChangeTheApplication(t *testing.T) {
	s, org := serve(t, "--retention-payload=1h")
	app, _, _ := svixuser.Subscribe(org, 200)
	p := newPoller(app, `"uid":"listen","description":"harepost listen"`)
	for i := range fanout.MaxConsumers {
		p.poll(fmt.Sprint("developer-", i, fromLatest))
	}
	msg := app.Deliver("a")
	wantStatus(app, msg, "delivered", `{"delivered":1,"pending":0}`)
	p.get("/msg/" + msg.ID + "/consumer").Count(0)
	p.do("GET", consumersPath+"/new"+fromLatest, "").Is(400)

	s.advance(8 * day)
	s.restart()
	svixuser.WaitFor(t, "the payload to be dropped", func() bool { return msg.Read("").Field("payload").Object["expired"] == true })
	p.wantBehind("")
	p.poll("new" + fromLatest)
	p.get(consumersPath).Count(fanout.MaxConsumers)
	s.stopAndCheck()
}

func TestConsumerIsBehindBeforeTheSizeLimitDropsItsMessages(t *testing.T) {
	harnesstest.Long(t)
	s, org := serve(t)
	p := newPoller(org.NewApp())
	p.poll("away" + fromLatest)
	p.send(1)
	s.advance(time.Minute)
	p.wantBehind("")
	used := func() float64 { return p.app.Metric("harepost_data_bytes") }
	for used() < 50<<20 { // of the tests' 64 MiB
		p.app.Post("/msg", `{"eventType":"a","payload":{"noise":%q}}`, svixuser.RandomBase64(700<<10)).Is(202)
	}
	s.advance(time.Minute)
	p.wantBehind("retention may drop the first")
}
