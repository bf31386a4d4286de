package api

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/audit"
)

// defaultScrubWait is well below the usual timeouts of clients and proxies.
const defaultScrubWait = 5 * time.Second

// A nodeScrub is the progress of a scrub on one node.
type nodeScrub struct {
	Node   *string `json:"node_id" schema:"minLength: 1, maxLength: 63"`  // Id of the node; null if it has none
	Status string  `json:"status" schema:"enum: [done, running, failed]"` // A repeated request tries a failed scrub again.
	Detail *string `json:"detail"`                                        // Why the scrub has failed
}

// The statuses of a nodeScrub.
const (
	scrubDone    = "done"
	scrubRunning = "running"
	scrubFailed  = "failed"
)

type scrubJSON struct {
	// The scrub covers what was erased up to this log index. It is null while deleted accounts or applications are still being erased.
	Index *uint64 `json:"index" schema:"minimum: 0"`
	// Every node; empty while `index` is null
	Nodes []nodeScrub `json:"nodes"`
	// Every node is done.
	Done bool `json:"done"`
}

// scrub handles POST /v1/scrub, which removes erased data from the files of all nodes. A caller
// repeats it with the response's index until it is done.
func (s *Server) scrub(c *web.Call) error {
	index, given, w, err := parseScrub(c)
	if err != nil {
		return err
	}
	if !given {
		ctx, cancel := context.WithTimeout(s.env.Context, s.scrubWait)
		defer cancel()
		if index, err = s.engine.PrepareScrub(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if given = err == nil; given {
			c.Note(audit.OfServer(audit.ScrubStarted, ""))
		}
	}
	var nodes []nodeScrub
	if given {
		nodes = s.scrubAll(c, index)
	}
	done := given && !slices.ContainsFunc(nodes, func(n nodeScrub) bool { return n.Status != scrubDone })
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, scrubJSON{jsonenc.If(given, index), nodes, done}, w)
}

// scrubNode handles POST /v1/scrub/node, which is the part of a scrub that this node makes.
func (s *Server) scrubNode(c *web.Call) error {
	index, given, w, err := parseScrub(c)
	if err != nil {
		return err
	}
	if !given {
		return problem.Invalid("index", "missing", "the index that POST /v1/scrub has returned")
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, s.scrubLocally(index), w)
}

func parseScrub(c *web.Call) (index uint64, given bool, w *jsondec.Warnings, err error) {
	in := c.OptionalBody()
	field := in.Field("index")
	n := field.AnyInt()
	if n < 0 {
		in.Check(problem.Invalid("index", strconv.Itoa(n), "the index of an earlier response"))
	}
	w, err = in.Finish()
	return uint64(n), field.Given(), w, err
}

// scrubAll scrubs on all nodes concurrently.
func (s *Server) scrubAll(c *web.Call, index uint64) []nodeScrub {
	if s.o.Cluster == nil {
		return []nodeScrub{s.scrubLocally(index)}
	}
	st := s.o.Cluster.Status()
	nodes := make([]nodeScrub, len(st.Members))
	var asking sync.WaitGroup
	for i, m := range st.Members {
		if m.ID == st.Node {
			asking.Go(func() { nodes[i] = s.scrubLocally(index) })
			continue
		}
		req := new(fasthttp.Request)
		copyRequest(req, c.HTTP) // for its credentials
		req.SetRequestURI("/v1/scrub/node")
		req.SetBodyRaw(fmt.Appendf(nil, `{"index":%d}`, index))
		asking.Go(func() { nodes[i] = s.scrubRemotely(m.ID, req) })
	}
	asking.Wait()
	return nodes
}

func (s *Server) scrubLocally(index uint64) nodeScrub {
	ctx, cancel := context.WithTimeout(s.env.Context, s.scrubWait)
	defer cancel()
	node := jsonenc.OrNull(s.o.NodeID)
	switch err := s.engine.Scrub(ctx, index); {
	case err == nil:
		return nodeScrub{Node: node, Status: scrubDone}
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil:
		return nodeScrub{Node: node, Status: scrubRunning}
	default:
		return nodeScrub{Node: node, Status: scrubFailed, Detail: new(err.Error())}
	}
}

func (s *Server) scrubRemotely(node string, req *fasthttp.Request) (n nodeScrub) {
	ctx, cancel := context.WithTimeout(s.env.Context, 2*s.scrubWait)
	defer cancel()
	var resp fasthttp.Response
	err := s.o.Cluster.Ask(ctx, node, req, &resp)
	switch status := resp.StatusCode(); {
	case err != nil:
	case status != fasthttp.StatusOK:
		err = fmt.Errorf("the node responded with status %d: see its log, and check that it has the same admin token", status)
	default:
		err = json.Unmarshal(resp.Body(), &n)
	}
	n.Node = &node
	if err != nil {
		n.Status, n.Detail = scrubFailed, new(err.Error())
	}
	return n
}
