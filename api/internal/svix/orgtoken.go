package svix

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/orgid"
	"github.com/harepost/harepost/internal/svixtoken"
)

type orgTokenJSON struct {
	Token string `json:"token" schema:"minLength: 1, maxLength: 8192"`     // The JWT
	Org   string `json:"org_id" schema:"pattern: '^org_', maxLength: 128"` // Id of its organization
}

// CreateOrgToken handles POST /v1/svix/token, which follows the conventions of /v1.
func (t *Tokens) CreateOrgToken(c *web.Call) error {
	in := c.OptionalBody()
	orgID, accountID := in.Field("org_id").OptText(), in.Field("account_id").OptText()
	warnings, err := in.Finish()
	if err != nil {
		return err
	}
	org, err := t.requestedOrg(orgID, accountID)
	if err != nil {
		return err
	}
	now := t.env.Engine.Now()
	token, err := t.sign(svixtoken.OrgClaims(org, now), now)
	if err != nil {
		return err
	}
	a, _ := t.env.Engine.Catalog().AccountOfOrgName(c.Context, org, false) // 0 until its first use
	c.Note(audit.New(a, audit.OrgTokenIssued, audit.TokenID([]byte(token)), org))
	c.Reads = true
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, orgTokenJSON{token, org}, warnings)
}

func (t *Tokens) requestedOrg(orgID, accountID *string) (string, error) {
	switch {
	case orgID != nil && accountID != nil:
		return "", problem.Invalid("org_id", "given together with account_id", "left out, because the account has an organization")
	case orgID != nil:
		if _, ok := orgid.Parse(*orgID); !ok {
			return "", problem.Invalid("org_id", problem.Quote([]byte(*orgID)), orgid.Rule)
		}
		return *orgID, nil
	case accountID == nil:
		return fanout.OrgPrefix.Format(fanout.DefaultOrg), nil
	}
	a, err := engine.ParseAccountID(*accountID)
	if err != nil || a == engine.OperatorAccount {
		return "", problem.Invalid("account_id", problem.Quote([]byte(*accountID)), "an id such as acc_..., other than the operator's")
	}
	if _, err := t.env.Engine.Accounts().Get(a); err != nil {
		return "", err
	}
	return t.env.Engine.Catalog().OrgName(t.env.Context, a)
}
