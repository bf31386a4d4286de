package resource

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// MaxAccountNameChars is the maximum length of an account name.
const MaxAccountNameChars = 128

var errTrustNeedsAdmin = &problem.Problem{
	Status:  fasthttp.StatusForbidden,
	Message: "only the operator can trust an account",
	Detail:  "send the admin token with \"trusted\": true",
}

// CreateAccount handles POST /v1/accounts. Its response is the only one that shows the API key.
func (h *Handlers) CreateAccount(c *Call) error {
	change := engine.AccountChange{Trusted: &h.TrustedAccounts}
	w, err := jsondec.ParseObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		if string(name) == "name" || string(name) == "trusted" {
			return accountField(d, name, &change)
		}
		return d.SkipUnknown(name)
	})
	if err != nil {
		return err
	}
	if change.Name == nil {
		return missing("name")
	}
	create := h.Engine.CreateAccount
	if *change.Trusted {
		create = h.Engine.CreateTrustedAccount
		if !h.TrustedAccounts && !h.mayTrust(c) {
			return errTrustNeedsAdmin
		}
	}
	created, err := create(h.Context, *change.Name)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"account_id":`...)
	b = jsonenc.AppendString(b, created.Account.ID.String())
	b = append(b, `,"name":`...)
	b = jsonenc.AppendString(b, created.Account.Name)
	b = append(b, `,"api_key":`...)
	b = jsonenc.AppendString(b, created.APIKey)
	b = append(b, `,"signing_secret":`...)
	b = jsonenc.AppendString(b, created.SigningSecret)
	if created.Account.Trusted {
		b = append(b, `,"trusted":true`...)
	}
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, created.Account.CreatedAt)
	b = w.AppendWarnings(b)
	writeSecret(c, fasthttp.StatusCreated, append(b, '}', '\n'))
	return nil
}

func checkAccountName(name string) error {
	if n, ok := jsondec.IsPrintable([]byte(name)); !ok || n == 0 || n > MaxAccountNameChars {
		return problem.RefusedValue("name", name, "it must have 1 to "+strconv.Itoa(MaxAccountNameChars)+
			" printable characters, without a space at either end")
	}
	return nil
}

// ListAccounts handles GET /v1/accounts. Accounts are sorted by id, which is also the cursor.
func (h *Handlers) ListAccounts(c *Call) error {
	limit := defaultPage
	var after engine.AccountID
	w := jsondec.Warnings{Limit: h.MaxWarnings}
	for k, v := range c.HTTP.QueryArgs().All() {
		if len(v) == 0 && mayBeEmpty(string(k)) {
			continue
		}
		var err error
		switch string(k) {
		case "limit":
			limit, err = parseLimit(string(v))
		case "cursor":
			if after, err = engine.ParseAccountID(string(v)); err != nil {
				err = problem.Invalid("cursor", problem.Quote(v), "the next_cursor of the previous page, unchanged")
			}
		default:
			w.UnknownParameter(string(k))
		}
		if err != nil {
			return err
		}
	}
	list, next, err := h.Engine.ListAccounts(h.Context, after, limit)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"data":[`...)
	for i := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendAccount(b, &list[i])
		b = append(b, '}')
	}
	b = append(b, `],"next_cursor":`...)
	if next == 0 {
		b = append(b, "null"...)
	} else {
		b = jsonenc.AppendString(b, next.String())
	}
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// GetAccount handles GET /v1/accounts/{id}.
func (h *Handlers) GetAccount(c *Call) error {
	id, err := engine.ParseAccountID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	a, err := h.Engine.Account(h.Context, id)
	if err != nil {
		return err
	}
	h.writeAccount(c, &a, &jsondec.Warnings{})
	return nil
}

// ChangeAccount handles PATCH /v1/accounts/{id}. Omitted fields keep their values.
func (h *Handlers) ChangeAccount(c *Call) error {
	id, err := engine.ParseAccountID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	var change engine.AccountChange
	w, err := jsondec.ParseObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		return accountField(d, name, &change)
	})
	if err != nil {
		return err
	}
	a, err := h.Engine.ChangeAccount(h.Context, id, change)
	if err != nil {
		return err
	}
	h.writeAccount(c, &a, w)
	return nil
}

// accountField reads one field of an account change. Null means "omitted", except that a null rate
// restores the server's default.
func accountField(d *jsondec.Decoder, name []byte, change *engine.AccountChange) error {
	switch string(name) {
	case "name":
		v, given, err := d.ReadString("name")
		if err != nil || !given {
			return err
		}
		text := string(v)
		change.Name = &text
		return checkAccountName(text)
	case "suspended":
		v, given, err := d.ReadBool("suspended")
		if given {
			change.Suspended = &v
		}
		return err
	case "trusted":
		v, given, err := d.ReadBool("trusted")
		if given {
			change.Trusted = &v
		}
		return err
	case "rate_limit_per_minute":
		n, given, err := d.ReadInt("rate_limit_per_minute")
		if err != nil {
			return err
		}
		rate := int(n)
		switch {
		case !given:
			rate = 0
		case n == 0:
			rate = engine.NoRateLimit
		case n < 0 || n > engine.MaxRatePerMinute:
			return problem.Invalid("rate_limit_per_minute", strconv.FormatInt(n, 10),
				"from 1 to "+strconv.Itoa(engine.MaxRatePerMinute)+", 0 for no limit, or null for the server's default")
		}
		change.RatePerMinute = &rate
		return nil
	}
	return d.SkipUnknown(name)
}

// DeleteAccount handles DELETE /v1/accounts/{id} and returns 204.
func (h *Handlers) DeleteAccount(c *Call) error {
	id, err := engine.ParseAccountID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	if err := h.Engine.DeleteAccount(h.Context, id); err != nil {
		return err
	}
	c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

func (h *Handlers) writeAccount(c *Call, a *engine.Account, w *jsondec.Warnings) {
	b := w.AppendWarnings(appendAccount(nil, a))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
}

// appendAccount appends an account's object without the closing brace.
func appendAccount(b []byte, a *engine.Account) []byte {
	b = append(b, `{"account_id":`...)
	b = jsonenc.AppendString(b, a.ID.String())
	b = append(b, `,"name":`...)
	b = jsonenc.AppendString(b, a.Name)
	b = append(b, `,"rate_limit_per_minute":`...)
	switch a.RatePerMinute {
	case 0:
		b = append(b, "null"...)
	case engine.NoRateLimit:
		b = append(b, '0')
	default:
		b = strconv.AppendInt(b, int64(a.RatePerMinute), 10)
	}
	b = append(b, `,"suspended":`...)
	b = strconv.AppendBool(b, a.Suspended)
	b = append(b, `,"trusted":`...)
	b = strconv.AppendBool(b, a.Trusted)
	b = append(b, `,"created_at":`...)
	return jsonenc.AppendTime(b, a.CreatedAt)
}
