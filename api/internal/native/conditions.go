package native

import (
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// listConditions handles GET /v1/conditions.
func (h *Handlers) listConditions(c *web.Call) error {
	var q view.ConditionQuery
	for k, v := range c.HTTP.QueryArgs().All() {
		if _, err := q.Read(string(k), string(v)); err != nil {
			return err
		}
		if string(k) != "app_id" {
			continue
		}
		if c.Account == engine.AllAccounts {
			return problem.Refused("app_id", "an application belongs to one account: add account_id")
		}
		for text := range strings.SplitSeq(string(v), ",") {
			id, ok := fanout.AppPrefix.Parse(text)
			if !ok || len(q.Apps) == MaxPage {
				return problem.Invalid("app_id", problem.Quote([]byte(text)), "up to "+strconv.Itoa(MaxPage)+" ids such as app_…, separated by commas")
			}
			if !slices.Contains(q.Apps, [20]byte(id)) {
				q.Apps = append(q.Apps, id)
			}
		}
	}
	return q.Respond(c)
}
