package resource

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/engine"
)

// AddDomain handles POST /v1/domains and returns 201, or 200 with the same record when the
// account has the domain already.
func (h *Handlers) AddDomain(c *Call) error {
	name, w, err := h.parseDomainBody(c)
	if err != nil {
		return err
	}
	if !h.Engine.LooksUp(name) {
		return problem.RefusedValue("domain", name, "the server sends to no names of private networks: its operator can allow that with --egress-allow")
	}
	d, created, err := h.Engine.AddDomain(h.Context, c.Account, name)
	if err != nil {
		return err
	}
	status := fasthttp.StatusOK
	if created {
		status = fasthttp.StatusCreated
	}
	b := append([]byte(nil), '{')
	b = AppendDomainFields(b, &d)
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, d.CreatedAt)
	b = append(b, `,"verified_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.VerifiedAt)
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, status, append(b, '}', '\n'))
	return nil
}

// VerifyDomain handles POST /v1/domains/verify. It responds with 409 if the domain is still
// pending.
func (h *Handlers) VerifyDomain(c *Call) error {
	name, w, err := h.parseDomainBody(c)
	if err != nil {
		return err
	}
	d, err := h.Engine.VerifyDomain(h.Context, c.Account, name)
	if pending, ok := errors.AsType[*engine.DomainPendingError](err); ok {
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "domain is not verified yet",
			Detail:  pending.Detail,
			Fields:  AppendDomainFields(nil, &pending.Domain),
		}
	}
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"domain":`...)
	b = jsonenc.AppendString(b, d.Name)
	b = append(b, `,"status":"verified","verified_at":`...)
	b = jsonenc.AppendTime(b, d.VerifiedAt)
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// ListDomains handles GET /v1/domains. The engine limits the domains per account, so there is no
// paging.
func (h *Handlers) ListDomains(c *Call) error {
	list, err := h.Engine.Domains(h.Context, c.Account)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"data":[`...)
	for i := range list {
		d := &list[i]
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, `{"domain":`...)
		b = jsonenc.AppendString(b, d.Name)
		b = append(b, `,"status":"`...)
		b = append(b, domainStatus(d)...)
		b = append(b, `","created_at":`...)
		b = jsonenc.AppendTime(b, d.CreatedAt)
		b = append(b, `,"verified_at":`...)
		b = jsonenc.AppendTimeOrNull(b, d.VerifiedAt)
		b = append(b, '}')
	}
	b = h.warnOfParameters(c).AppendWarnings(append(b, ']'))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// GetDomain handles GET /v1/domains/{domain}.
func (h *Handlers) GetDomain(c *Call) error {
	name, err := targeturl.ParseDomain(c.Param)
	if err != nil {
		return problem.ErrNotFound // no such domain can have been added
	}
	d, err := h.Engine.Domain(h.Context, c.Account, name)
	if err != nil {
		return err
	}
	b := append([]byte(nil), '{')
	b = AppendDomainFields(b, &d)
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, d.CreatedAt)
	b = append(b, `,"verified_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.VerifiedAt)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// DeleteDomain handles DELETE /v1/domains/{domain} and returns 204.
func (h *Handlers) DeleteDomain(c *Call) error {
	name, err := targeturl.ParseDomain(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	if err := h.Engine.DeleteDomain(h.Context, c.Account, name); err != nil {
		return err
	}
	c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// AppendDomainFields appends domain, status and record.
func AppendDomainFields(b []byte, d *engine.Domain) []byte {
	b = append(b, `"domain":`...)
	b = jsonenc.AppendString(b, d.Name)
	b = append(b, `,"status":"`...)
	b = append(b, domainStatus(d)...)
	b = append(b, `","record":{"type":"TXT","name":`...)
	b = jsonenc.AppendString(b, engine.ChallengeLabel+d.Name)
	b = append(b, `,"value":`...)
	b = jsonenc.AppendString(b, engine.ChallengePrefix+d.Token)
	return append(b, '}')
}

func domainStatus(d *engine.Domain) string {
	if d.VerifiedAt.IsZero() {
		return "pending"
	}
	return "verified"
}

// parseDomainBody reads {"domain": string}.
func (h *Handlers) parseDomainBody(c *Call) (string, *jsondec.Warnings, error) {
	text, w, err := h.StringMember(c, "domain")
	if err != nil {
		return "", nil, err
	}
	name, err := targeturl.ParseDomain(text)
	if err != nil {
		return "", nil, problem.RefusedValue("domain", text, err.Error())
	}
	return name, w, nil
}
