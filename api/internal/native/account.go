package native

import (
	"cmp"
	"errors"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// MaxAccountNameChars is the maximum length of an account name.
const MaxAccountNameChars = 128

var errTrustNeedsAdmin = &problem.Problem{
	Status:  fasthttp.StatusForbidden,
	Message: "only the operator can trust an account",
	Detail:  "send the admin token with \"trusted\": true",
}

type newAccountJSON struct {
	// Id of the account
	ID string `json:"account_id" schema:"pattern: $AccountID"`
	// The account's name
	Name string `json:"name" schema:"minLength: 1, maxLength: 128"`
	// The API key, which is shown only once
	APIKey string `json:"api_key" schema:"pattern: '^hp_live_[0-9A-Za-z]{32}$'"`
	// The signing secret, also available from GET /v1/signing-secret
	SigningSecret string `json:"signing_secret" schema:"pattern: '^whsec_[0-9A-Za-z+/]{43}=$'"`
	// Present only if true. A trusted account may send to any address that the server may connect to, without verifying
	// domains, and may send credentials.
	Trusted bool `json:"trusted,omitzero"`
	// Time of creation
	CreatedAt time.Time `json:"created_at"`
}

// CreateAccount handles POST /v1/accounts. Its response is the only one that shows the API key.
func (h *Handlers) CreateAccount(c *web.Call) error {
	in := c.Body()
	name, trusted := readName(in), *cmp.Or(in.Field("trusted").OptBool(), &h.TrustedAccounts)
	if in.Shown("created_at").Given() { // a copy of another account
		in.Accept("account_id", "warnings")
		if suspended := in.Shown("suspended"); suspended.Bool() {
			suspended.Fail("cannot be true for a new account: create it, then suspend it")
		}
	}
	w, err := in.Finish()
	if err != nil {
		return err
	}
	if name == nil {
		return problem.Missing("name", "a string")
	}
	isOperator := c.Caller.Kind == web.AdminToken
	if trusted && !h.TrustedAccounts && !isOperator {
		return errTrustNeedsAdmin
	}
	// A stranger's sign-up must not learn which names are in use.
	created, err := h.Engine.Accounts().CreateWith(c.Context, *name, engine.AccountOptions{Trusted: trusted, UniqueName: isOperator || h.Dev})
	if err != nil {
		return explainNameInUse(err, "its first key is shown only once, so give it a new key (harepost keys create --account-id ID), or choose another name")
	}
	a := &created.Account
	return writeSecret(c, fasthttp.StatusCreated, newAccountJSON{a.ID.String(), a.Name, created.APIKey, created.SigningSecret, a.Trusted, a.CreatedAt}, w)
}

// explainNameInUse adds a remedy to a NameInUseError, and returns any other error as it is.
func explainNameInUse(err error, remedy string) error {
	if inUse, ok := errors.AsType[*engine.NameInUseError](err); ok {
		return &problem.Problem{Status: fasthttp.StatusConflict, Message: "account name is in use", Detail: inUse.Error() + "; " + remedy}
	}
	return err
}

// readName reads the name of an account or a key, or returns nil.
func readName(in *fields.Body) *string {
	name := in.Field("name").OptText()
	if name != nil {
		in.Check(checkName(*name))
	}
	return name
}

func checkName(name string) error { return problem.CheckText("name", name, 1, MaxAccountNameChars) }

// ListAccounts handles GET /v1/accounts. Accounts are sorted by id, which is also the cursor.
func (h *Handlers) ListAccounts(c *web.Call) error {
	q, err := readList(h, c, parseAccountCursor, nil)
	if err != nil {
		return err
	}
	list, next := h.Engine.Accounts().List(q.From, q.Limit)
	page := paging.Fill(list, false, showAccount)
	if page.Cut {
		next = page.Last.ID
	}
	return writeList(c, page.Data, nextJSON{jsonenc.If(next != 0, next.String())})
}

func parseAccountCursor(text string) (engine.AccountID, bool) {
	id, err := engine.ParseAccountID(text)
	return id, err == nil
}

// GetAccount handles GET /v1/accounts/{id}.
func (h *Handlers) GetAccount(c *web.Call) error {
	id, err := engine.ParseAccountID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	a, err := h.Engine.Accounts().Get(id)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showAccount(&a))
}

// ChangeAccount handles PATCH /v1/accounts/{id}. Omitted fields keep their values.
func (h *Handlers) ChangeAccount(c *web.Call) error {
	id, err := engine.ParseAccountID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	in := c.Body()
	change := readAccountChange(in)
	in.Accept(accountMembers...)
	refuseRename(in, "account_id", id.String(), func(other string) bool { _, ok := parseAccountCursor(other); return ok })
	w, err := in.Finish()
	if err != nil {
		return err
	}
	a, err := h.Engine.Accounts().Change(c.Context, id, change)
	if err != nil {
		return explainNameInUse(err, "choose another name")
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showAccount(&a), w)
}

// readAccountChange takes null for "omitted", except that a null rate restores the server's default.
func readAccountChange(in *fields.Body) engine.AccountChange {
	change := engine.AccountChange{Name: readName(in), Suspended: in.Field("suspended").OptBool(), Trusted: in.Field("trusted").OptBool()}
	rate := in.Field("rate_limit_per_minute")
	switch n := rate.AnyInt(); {
	case n < 0 || n > engine.MaxRatePerMinute:
		in.Check(problem.Invalid("rate_limit_per_minute", strconv.Itoa(n),
			"from 1 to "+strconv.Itoa(engine.MaxRatePerMinute)+", 0 for no limit, or null for the server's default"))
	case n == 0 && rate.Given():
		change.RatePerMinute = new(engine.NoRateLimit)
	case rate.Present():
		change.RatePerMinute = &n
	}
	return change
}

// DeleteAccount handles DELETE /v1/accounts/{id} and returns 204.
func (h *Handlers) DeleteAccount(c *web.Call) error {
	id, err := engine.ParseAccountID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	return c.NoContent(h.Engine.Accounts().Delete(c.Context, id))
}

type accountJSON struct {
	// Id of the account
	ID string `json:"account_id" schema:"pattern: $AccountID"`
	// The account's name
	Name string `json:"name" schema:"minLength: 1, maxLength: 128"`
	// Maximum sends per minute; 0 for no limit, null for the server's default.
	Rate *int `json:"rate_limit_per_minute" schema:"minimum: 0, maximum: 50000000"`
	// If true, the account's sends and replays return 403, and its deliveries wait.
	Suspended bool `json:"suspended"`
	// A trusted account may send to any address that the server may connect to, without verifying domains, and may send credentials.
	Trusted bool `json:"trusted"`
	// Time of creation
	CreatedAt time.Time `json:"created_at"`
}

func showAccount(a *engine.Account) accountJSON {
	rate := jsonenc.OrNull(a.RatePerMinute)
	if a.RatePerMinute == engine.NoRateLimit {
		rate = new(0)
	}
	return accountJSON{ID: a.ID.String(), Name: a.Name, Rate: rate, Suspended: a.Suspended, Trusted: a.Trusted, CreatedAt: a.CreatedAt}
}
