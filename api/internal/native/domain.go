package native

import (
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/targeturl"
)

// AddDomain handles POST /v1/domains and returns 201, or 200 with the same record when the
// account has the domain already.
func (h *Handlers) AddDomain(c *web.Call) error {
	name, w, err := h.parseDomainBody(c)
	if err != nil {
		return err
	}
	if !h.Engine.LooksUp(name) {
		return problem.RefusedValue("domain", name, "the server sends to no names of private networks: its operator can allow that with --egress-allow")
	}
	d, created, err := h.Engine.Accounts().AddDomain(c.Context, c.Account, name)
	if err != nil {
		return err
	}
	status := fasthttp.StatusOK
	if created {
		status = fasthttp.StatusCreated
	}
	return jsonenc.RespondLine(c.HTTP, status, showDomain(&d, true), showDomainTimes(&d), w)
}

// VerifyDomain handles POST /v1/domains/verify. It responds with 409 if the domain is still
// pending.
func (h *Handlers) VerifyDomain(c *web.Call) error {
	name, w, err := h.parseDomainBody(c)
	if err != nil {
		return err
	}
	d, err := h.Engine.Accounts().VerifyDomain(c.Context, c.Account, name)
	if pending, ok := errors.AsType[*engine.DomainPendingError](err); ok {
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "domain is not verified yet",
			Detail:  pending.Detail,
			Fields:  showDomain(&pending.Domain, true),
		}
	}
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, domainJSON{Name: d.Name, Status: "verified"}, domainTimesJSON{VerifiedAt: &d.VerifiedAt}, w)
}

// ListDomains handles GET /v1/domains. The engine limits the domains per account, so there is no
// paging.
func (h *Handlers) ListDomains(c *web.Call) error {
	list := h.Engine.Accounts().Domains(c.Account)
	type listed struct {
		domainJSON
		domainTimesJSON
	}
	data := jsonenc.Each(list, func(d *engine.Domain) listed { return listed{showDomain(d, false), showDomainTimes(d)} })
	return writeList(c, data)
}

// GetDomain handles GET /v1/domains/{domain}.
func (h *Handlers) GetDomain(c *web.Call) error {
	name, err := targeturl.ParseDomain(c.PathValue("domain"))
	if err != nil {
		return problem.ErrNotFound // no such domain can have been added
	}
	d, err := h.Engine.Accounts().Domain(c.Account, name)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showDomain(&d, true), showDomainTimes(&d))
}

// DeleteDomain handles DELETE /v1/domains/{domain} and returns 204.
func (h *Handlers) DeleteDomain(c *web.Call) error {
	name, err := targeturl.ParseDomain(c.PathValue("domain"))
	if err != nil {
		return problem.ErrNotFound
	}
	return c.NoContent(h.Engine.Accounts().DeleteDomain(c.Context, c.Account, name))
}

type domainJSON struct {
	// The name, in lower case and ASCII
	Name string `json:"domain" schema:"pattern: $Domain, maxLength: 233"`
	// `pending`: the TXT record has not been found yet. `verified`: sends to the domain are accepted.
	Status string     `json:"status"`
	Record recordJSON `json:"record,omitzero" schema:"optional: false"`
}

// recordJSON is the DNS record that verifies a domain.
type recordJSON struct {
	Type  string `json:"type" schema:"const: TXT"`                                                           // Type of the record
	Name  string `json:"name" schema:"pattern: '^_harepost-challenge(\\.[0-9a-z_-]+){2,}$', maxLength: 253"` // DNS name of the record
	Value string `json:"value" schema:"pattern: '^harepost-verify=[0-9a-hjkmnp-tv-z]{26}$'"`                 // Value of the record
}

func showDomain(d *engine.Domain, withRecord bool) domainJSON {
	v := domainJSON{Name: d.Name, Status: "verified"}
	if d.VerifiedAt.IsZero() {
		v.Status = "pending"
	}
	if withRecord {
		v.Record = recordJSON{"TXT", engine.ChallengeLabel + d.Name, engine.ChallengePrefix + d.Token}
	}
	return v
}

type domainTimesJSON struct {
	CreatedAt  *time.Time `json:"created_at,omitzero" schema:"optional: false"` // When the domain was added
	VerifiedAt *time.Time `json:"verified_at"`                                  // When the domain was verified; null while it is pending.
}

func showDomainTimes(d *engine.Domain) domainTimesJSON {
	return domainTimesJSON{&d.CreatedAt, jsonenc.TimeOrNull(d.VerifiedAt)}
}

// parseDomainBody reads {"domain": string}.
func (h *Handlers) parseDomainBody(c *web.Call) (string, *jsondec.Warnings, error) {
	text, w, err := readSoleText(c, "domain", domainMembers...)
	if err != nil {
		return "", nil, err
	}
	name, err := targeturl.ParseDomain(text)
	if err != nil {
		return "", nil, problem.RefusedValue("domain", text, err.Error())
	}
	return name, w, nil
}
