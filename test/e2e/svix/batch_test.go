package svix

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// checkBatchesSurvive calls fault amid concurrent batches of two parts each, and then repeats all of them.
// Batches for one application have a key, and the others event ids. Only each tenth message is delivered.
func checkBatchesSurvive(org svixuser.Resource, fault func()) {
	t := org.T
	app, r := org.NewApp(`"uid":"shop"`), svixuser.NewReceiver(t, 200)
	org.NewEventTypes("a")
	app.NewEndpoint(r.URL, `"filterTypes":["a"]`)
	const batches, size = 6, 520
	send := func(batch int) (ids []string) {
		to, messages := app.Keyed(fmt.Sprint(batch)), make([]string, size)
		for i := range messages {
			messages[i] = fmt.Sprintf(`{"eventType":"%c","payload":{"n":%d}}`, "abbbbbbbbb"[i%10], batch*size+i)
			if batch%2 == 1 {
				to, messages[i] = org, fmt.Sprintf(`{"app":"shop","eventId":"%d-%d",%s`, batch, i, messages[i][1:])
			}
		}
		res, err := to.Try("POST", "/msg/batch", `{"messages":[`+strings.Join(messages, ",")+`]}`)
		if err != nil || res.Status != 202 {
			return nil
		}
		for _, result := range res.Objects("results") {
			id, _ := result.Object["id"].(string)
			ids = append(ids, id)
		}
		return ids
	}
	var before [batches][]string
	var done atomic.Int64
	var sending sync.WaitGroup
	for sender := range 3 {
		sending.Go(func() {
			for batch := sender; batch < batches; batch += 3 {
				if before[batch] = send(batch); before[batch] != nil && done.Add(1) == 2 {
					fault()
				}
			}
		})
	}
	sending.Wait()
	must.Equal(t, "enough batches succeeded for the fault to happen", done.Load() >= 2, true)

	var all []string
	want := map[string]string{}
	for batch := range batches {
		var ids []string
		svixuser.WaitFor(t, "a batch to be accepted", func() bool { ids = send(batch); return ids != nil && !slices.Contains(ids, "") })
		for i, id := range before[batch] {
			if id != "" && id != ids[i] {
				t.Fatalf("the acknowledged message %d of batch %d was created again", i, batch)
			}
		}
		for i := 0; i < size; i += 10 {
			want[ids[i]] = fmt.Sprintf(`{"n":%d}`, batch*size+i)
		}
		all = append(all, ids...)
	}
	slices.Sort(all)
	app.CheckPaging("/msg?", svixuser.Reversed(all), 250)
	got := map[string]string{}
	svixuser.WaitFor(t, "all deliveries", func() bool {
		for _, a := range r.Arrivals() {
			got[a.ID()] = a.Body
		}
		return len(got) >= len(want)
	})
	must.Equal(t, "payloads by message", got, want)
}

func TestMessageBatchesSurviveAKill(t *testing.T) {
	t.Parallel()
	s := startProcess(t, filepath.Join(t.TempDir(), "data"), svixuser.EncryptionFlag(t))
	checkBatchesSurvive(svixuser.DefaultOrg(t, s.Address), func() {
		s.Kill()
		if err := s.Start(cmdtest.Context(t)); err != nil {
			t.Error(err)
		}
	})
}

func TestMessageBatchesSurviveAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t))
	leader, followers := c.roles()
	checkBatchesSurvive(c.org(followers[0]), leader.Kill)
}
