package svix

import (
	"errors"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// playHost is the host of Svix Play, a receiver for trying webhooks.
const playHost = "play.svix.com"

// An appExclusion says which applications a list leaves out, by their endpoints.
type appExclusion struct{ none, onlyDisabled, onlyPlay bool }

func readAppExclusion(c *rest.Call) appExclusion {
	return appExclusion{
		none:         c.QueryBool("exclude_apps_with_no_endpoints", false),
		onlyDisabled: c.QueryBool("exclude_apps_with_disabled_endpoints", false),
		onlyPlay:     c.QueryBool("exclude_apps_with_svix_play_endpoints", false),
	}
}

// excludes reports whether the list leaves out an application. It reads endpoints until that is certain.
func (x appExclusion) excludes(c *rest.Call, app fanout.ID) (bool, error) {
	if x == (appExclusion{}) {
		return false, nil
	}
	for cursor := (fanout.Cursor[fanout.ID]{Limit: 16}); ; {
		page, err := c.Engine.Catalog().Endpoints(c.Context, c.Account, app, cursor)
		switch {
		case errors.Is(err, fanout.ErrNotFound): // it has just been deleted
			return true, nil
		case err != nil:
			return false, err
		case len(page.Items) == 0 && cursor.From.IsZero():
			return x.none, nil
		}
		for _, e := range page.Items {
			x.onlyDisabled = x.onlyDisabled && e.Disabled
			x.onlyPlay = x.onlyPlay && e.Target.Host == playHost
			cursor.From = e.ID
		}
		if excluded := x.onlyDisabled || x.onlyPlay; page.Done || !excluded {
			return excluded, nil
		}
	}
}
