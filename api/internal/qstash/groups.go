package qstash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

// maxGroupEndpoints bounds the sends that one message becomes.
const maxGroupEndpoints = 100

type groupJSON struct {
	Name      string         `json:"name"`
	CreatedAt int64          `json:"createdAt"`
	UpdatedAt int64          `json:"updatedAt"`
	Endpoints []endpointJSON `json:"endpoints"`
}

// groupMembers may be in a request, because a program writes back the group that it has read.
var groupMembers = fields.NamesOf[groupJSON]()

type endpointJSON struct {
	Name string `json:"name,omitzero"`
	URL  string `json:"url"`
}

func showGroup(to *web.Caller, g *engine.URLGroup) groupJSON {
	return groupJSON{
		Name: g.Name, CreatedAt: g.CreatedAt.UnixMilli(), UpdatedAt: g.UpdatedAt.UnixMilli(),
		Endpoints: jsonenc.Each(g.Endpoints, func(ep *engine.GroupEndpoint) endpointJSON { return endpointJSON{ep.Name, to.ShowURL(ep.Target.URL)} }),
	}
}

// listGroups handles GET /v2/topics, which has no pages.
func (a *API) listGroups(c *web.Call) error {
	var groups []groupJSON
	for cursor := (fanout.Cursor[string]{Limit: 100}); ; cursor.From = groups[len(groups)-1].Name {
		page, err := a.Engine.URLGroups().List(c.Account, cursor, nil)
		if err != nil {
			return err
		}
		for i := range page.Items {
			groups = append(groups, showGroup(&c.Caller, &page.Items[i]))
		}
		if page.Done {
			return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, groups)
		}
	}
}

// getGroup handles GET /v2/topics/{name}.
func (a *API) getGroup(c *web.Call) error {
	g, err := a.Engine.URLGroups().Get(c.Account, c.PathValue("name"))
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showGroup(&c.Caller, &g))
}

// deleteGroup handles DELETE /v2/topics/{name}. Its pending messages are still delivered.
func (a *API) deleteGroup(c *web.Call) error {
	return respondRemoved(c, a.Engine.URLGroups().Delete(c.Context, c.Account, c.PathValue("name")))
}

// respondRemoved completes a removal, which also succeeds if the group does not exist.
func respondRemoved(c *web.Call, err error) error {
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct{}{})
}

// addEndpoints handles POST /v2/topics/{name}/endpoints, which also creates the group. An endpoint
// replaces the one with its name. Without a name, it replaces the one with its URL.
func (a *API) addEndpoints(c *web.Call) error {
	name := c.PathValue("name")
	if err := checkName("name of the URL group", name); err != nil {
		return err
	}
	added, err := a.readEndpoints(c, true)
	if err != nil {
		return err
	}
	if err := a.checkTargets(c, added); err != nil {
		return err
	}
	g, _, err := a.Engine.URLGroups().Update(c.Context, c.Account, name, true, func(g *engine.URLGroup, now time.Time) error {
		g.UpdatedAt = now
		if g.Name == "" {
			g.Name, g.CreatedAt = name, now
		}
		for _, ep := range added {
			if err := putEndpoint(g, ep); err != nil {
				return err
			}
		}
		if len(g.Endpoints) > maxGroupEndpoints {
			return fmt.Errorf("%w: a URL group has at most %d endpoints", engine.ErrTooMany, maxGroupEndpoints)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showGroup(&c.Caller, &g))
}

// putEndpoint adds or replaces an endpoint. A masked user name and password stand for the stored ones, if
// the URL is the same.
func putEndpoint(g *engine.URLGroup, ep engine.GroupEndpoint) error {
	i := slices.IndexFunc(g.Endpoints, names(ep))
	switch isMasked := ep.Authorization == weburl.Masked; {
	case isMasked && (i < 0 || g.Endpoints[i].Target.URL != ep.Target.URL):
		return problem.RefusedValue("url of an endpoint", ep.Target.URL, sendreq.ErrMaskedUser.Error())
	case i < 0:
		g.Endpoints = append(g.Endpoints, ep)
	case !isMasked:
		g.Endpoints[i].Target, g.Endpoints[i].Authorization = ep.Target, ep.Authorization
	}
	return nil
}

// maxCheckTime bounds the wait for the endpoints' addresses. Each attempt checks them again.
const maxCheckTime = 5 * time.Second

// checkTargets refuses endpoints to which every message would be refused.
func (a *API) checkTargets(c *web.Call, endpoints []engine.GroupEndpoint) error {
	ctx, cancel := context.WithTimeout(a.Context, maxCheckTime)
	defer cancel()
	for i := range endpoints[:min(len(endpoints), maxGroupEndpoints)] {
		if err := a.Engine.CheckTarget(ctx, c.Account, &endpoints[i].Target); err != nil {
			return err
		}
	}
	return nil
}

// removeEndpoints handles DELETE /v2/topics/{name}/endpoints.
func (a *API) removeEndpoints(c *web.Call) error {
	removed, err := a.readEndpoints(c, false)
	if err != nil {
		return err
	}
	_, _, err = a.Engine.URLGroups().Update(c.Context, c.Account, c.PathValue("name"), false, func(g *engine.URLGroup, now time.Time) error {
		for _, ep := range removed {
			g.Endpoints, g.UpdatedAt = slices.DeleteFunc(g.Endpoints, names(ep)), now
		}
		return nil
	})
	return respondRemoved(c, err)
}

// names returns a test for the stored endpoints that a request's endpoint stands for.
func names(given engine.GroupEndpoint) func(engine.GroupEndpoint) bool {
	return func(stored engine.GroupEndpoint) bool {
		if given.Name != "" {
			return stored.Name == given.Name
		}
		return stored.Target.URL == given.Target.URL
	}
}

// readEndpoints reads the body {"endpoints":[{"url","name"}]}. Unless they are to be added, they
// only have to identify stored ones, which the account may no longer be allowed to add.
func (a *API) readEndpoints(c *web.Call, add bool) (endpoints []engine.GroupEndpoint, err error) {
	stored, _ := a.Engine.URLGroups().Get(c.Account, c.PathValue("name")) // the change reports any error
	in := c.Body()
	in.Field("endpoints").Each("an array of objects", func(item fields.Field) {
		given := item.Object()
		ep := engine.GroupEndpoint{Name: given.Field("name").Text(), Target: engine.Target{URL: given.Field("url").Text()}}
		ep.Target.URL = unmaskURL(&stored, ep)
		switch {
		case in.Err() != nil:
		case add:
			in.Check(a.checkEndpoint(c, "endpoints["+strconv.Itoa(len(endpoints))+"]", &ep))
		case ep.Name == "" && ep.Target.URL == "":
			item.Fail("needs a name or a url")
		default:
			if t, _, refused := a.Sends.TrustedTargets.ParseWithCredentials(ep.Target.URL); refused == nil {
				ep.Target = t // as it is stored
			}
		}
		endpoints = append(endpoints, ep)
	})
	if len(endpoints) == 0 {
		in.Field("endpoints").Fail(`needs at least one, as in {"endpoints":[{"url":"https://example.com/hook"}]}`)
	}
	in.Accept(groupMembers...)
	_, err = in.Finish()
	return endpoints, err
}

// unmaskURL returns the stored URL for a masked one that is written back, and otherwise the given one.
func unmaskURL(g *engine.URLGroup, given engine.GroupEndpoint) string {
	var urls []string
	for _, ep := range g.Endpoints {
		if given.Name == "" || given.Name == ep.Name {
			urls = append(urls, ep.Target.URL)
		}
	}
	return weburl.Unmask(given.Target.URL, urls...)
}

// checkEndpoint validates an endpoint's name, and parses its URL like a message's.
func (a *API) checkEndpoint(c *web.Call, field string, ep *engine.GroupEndpoint) error {
	if ep.Name != "" {
		if err := checkName(field+".name", ep.Name); err != nil {
			return err
		}
	}
	d := a.newDraft(c, nil)
	d.KeepsMasks = true // for putEndpoint
	defer d.Release()
	if err := d.SetTarget(field+".url", ep.Target.URL); err != nil {
		return err
	}
	ep.Target = d.Send.Target
	if len(d.Send.Headers) > 0 {
		ep.Authorization = d.Send.Headers[0].Value
	}
	return nil
}
