package svix

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A roamer calls one node of a cluster, and moves to the next when a request fails.
type roamer struct {
	app   svixuser.Resource
	nodes []*harness.Server
	node  int
}

// call repeats a request until it succeeds. It reports false if the test has failed instead.
func (r *roamer) call(method, path, body string, headers ...string) (res svixuser.Response, ok bool) {
	var err error
	timeout := harness.Poll(cmdtest.Context(r.app.T), 20*time.Millisecond, func() (bool, error) {
		res, err = r.app.Via(r.nodes[r.node%len(r.nodes)].Address).Try(method, path, body, headers...)
		if ok = err == nil && res.Status < http.StatusMultipleChoices; !ok {
			r.node++
		}
		return ok, nil
	})
	if timeout != nil && r.app.T.Context().Err() == nil {
		r.app.T.Errorf("%s: %d %s %v", res.Request, res.Status, res.Body, err)
	}
	return res, ok
}

// consume reads an endpoint up to the message of the type "last", and returns the ids in the order in
// which they first came. The consumer "old" uses the first generation of the routes.
func (r *roamer) consume(endpoint, name string) (ids []string) {
	const query = "?wait_ms=30000&limit=20&lease_duration_ms=300"
	path, iterator := "/polling-endpoint/"+endpoint+"/consumer/"+name, ""
	if name == "old" {
		path = "/poller/" + endpoint + "/consumer/" + name
	}
	seen, highest := make(map[float64]string), 0.0
	for isLast := false; !isLast; {
		page, ok := r.call("GET", path+query+iterator, "")
		if !ok {
			return nil
		}
		offset := 0.0
		items, _ := page.Object["data"].([]any)
		for _, item := range items {
			m := item.(svixuser.Object)
			id := m["id"].(string)
			if offset, isLast = m["offset"].(float64), m["eventType"] == "last"; offset > highest {
				ids, seen[offset], highest = append(ids, id), id, offset
			} else if seen[offset] != id { // otherwise it is a repeat
				r.app.T.Errorf("%s got %s with the offset %.0f after the offset %.0f", name, id, offset, highest)
			}
		}
		if name == "old" {
			iterator = fmt.Sprint("&iterator=", page.Object["iterator"])
		} else if len(items) > 0 {
			r.call("POST", path+"/commit", fmt.Sprintf(`{"offset":%.0f}`, offset))
		}
	}
	return ids
}

// No consumer skips an acknowledged message, and all see one order, through kills and changes of leader.
func TestConsumersSeeOneOrderThroughKillsAndTransfers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t))
	leader, followers := c.roles()
	app := c.org(leader).NewApp()
	via := func(node int) *roamer { return &roamer{app, c.Nodes, node} }
	call := func(method, path, body string) svixuser.Response {
		res, ok := via(0).call(method, path, body, "Idempotency-Key", body)
		return res.Require(ok, "want a success")
	}
	endpoint := call("POST", "/endpoint", `{"polling":true}`).Text("id")

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	var finished atomic.Int64
	var got [3][]string
	for i, name := range []string{"old", "one", "two"} {
		running.Go(func() { got[i] = via(i).consume(endpoint, name); finished.Add(1) })
	}

	// A lease ends with its term, and the polls that wait on each node outlast the transfers.
	first, leased := call("POST", "/msg", `{"eventType":"first","payload":{}}`).Text("id"), "/polling-endpoint/"+endpoint+"/consumer/leased"
	call("GET", leased, "").Lists(first)
	c.lead(followers[0])
	c.lead(leader)
	call("GET", leased, "").Lists(first)

	const senders, perFault = 16, 12
	var sent [senders][]string
	for _, fault := range []func(){
		func() { must.NoError(t, c.Transfer(cmdtest.Context(t), followers[0])) },
		func() { leader.Kill() },
		func() { followers[0].Kill() },
	} {
		leader, followers = c.roles()
		var accepted atomic.Int64
		var sending sync.WaitGroup
		t.Cleanup(sending.Wait)
		underway := make(chan struct{})
		for i := range senders {
			sending.Go(func() {
				sender := via(i)
				for range perFault {
					res, _ := sender.call("POST", "/msg", `{"eventType":"a","payload":{}}`, "Idempotency-Key", fmt.Sprint(i, "-", len(sent[i])))
					if sent[i] = append(sent[i], fmt.Sprint(res.Object["id"])); accepted.Add(1) == senders*perFault/4 {
						close(underway)
					}
				}
			})
		}
		<-underway
		fault()
		sending.Wait()
		must.NoError(t, c.Start(cmdtest.Context(t)))
	}
	call("POST", "/msg", `{"eventType":"last","payload":{}}`)
	svixuser.WaitFor(t, "the consumers to reach the last message", func() bool { return finished.Load() == int64(len(got)) })

	must.Equal(t, "the order of the second consumer", got[1], got[0])
	must.Equal(t, "the order of the third consumer", got[2], got[0])
	must.Equal(t, "messages", len(got[0]), senders*len(sent[0])+2)
	for _, ids := range sent {
		must.Equal(t, "the messages of a sender", slices.DeleteFunc(slices.Clone(got[0]), func(id string) bool { return !slices.Contains(ids, id) }), ids)
	}
	c.stopAndCheck()
}
