package record

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/lane"
)

// A URLGroup names the targets that each get a send for one message of QStash's API.
type URLGroup struct {
	Name                 string
	CreatedAt, UpdatedAt time.Time
	Endpoints            []GroupEndpoint
}

// A GroupEndpoint is one target of a URLGroup.
type GroupEndpoint struct {
	Name          string // may be empty
	Target        delivery.Target
	Authorization string // the header for the credentials in the URL, or empty
}

// URLGroups are the URL groups, by name.
var URLGroups = Declare(Kind[URLGroup]{
	Prefix: 'G', Name: "URL group", Plural: "URL groups", Protocol: protocol.Release0_3,
	MaxCount: 1000, MaxBytes: 64 << 10, Cached: true,
	ID:     func(g *URLGroup) string { return g.Name },
	Fields: urlGroupFields, Describe: describeURLGroup,
})

func urlGroupFields(c *codec.Coder, g *URLGroup) {
	c.String(&g.Name)
	c.Time(&g.CreatedAt)
	c.Time(&g.UpdatedAt)
	for i := range codec.List(c, &g.Endpoints) {
		c.String(&g.Endpoints[i].Name)
		targetFields(c, &g.Endpoints[i].Target)
	}
	c.Secret(func(c *codec.Coder) {
		for i := range g.Endpoints {
			c.String(&g.Endpoints[i].Authorization)
		}
	})
}

func describeURLGroup(a account.ID, old, g *URLGroup) *audit.Entry {
	action := audit.URLGroupUpdated
	switch {
	case old == nil:
		action, old = audit.URLGroupCreated, &URLGroup{}
	case g == nil:
		return audit.New(a, audit.URLGroupDeleted, old.Name, "")
	}
	e := audit.New(a, action, g.Name, "")
	for _, ep := range old.Endpoints {
		if !slices.Contains(g.Endpoints, ep) {
			e.Changes.Add("url", lane.HostName(&ep.Target).Text, "")
		}
	}
	for _, ep := range g.Endpoints {
		if !slices.Contains(old.Endpoints, ep) {
			e.Changes.Add("url", "", lane.HostName(&ep.Target).Text)
		}
	}
	return e.IfChanged()
}
