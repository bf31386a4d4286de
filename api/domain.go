package api

import (
	"errors"
	"net/netip"
	"strings"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/publicsuffix"

	"github.com/harepost/harepost/engine"
)

// addDomain handles POST /v1/domains and returns 201, or 200 with the same record when the
// account has the domain already.
func (s *Server) addDomain(c *call) error {
	name, w, err := s.parseDomainBody(c)
	if err != nil {
		return err
	}
	if !s.engine.LooksUp(name) {
		return refusedValue("domain", name, "the server sends to no names of private networks: its operator can allow that with --egress-allow")
	}
	d, created, err := s.engine.AddDomain(s.ctx, c.account, name)
	if err != nil {
		return err
	}
	status := fasthttp.StatusOK
	if created {
		status = fasthttp.StatusCreated
	}
	b := append([]byte(nil), '{')
	b = appendDomainFields(b, &d)
	b = append(b, `,"created_at":`...)
	b = appendTime(b, d.CreatedAt)
	b = append(b, `,"verified_at":`...)
	b = appendTimeOrNull(b, d.VerifiedAt)
	b = w.appendWarnings(b)
	writeJSON(c.http, status, append(b, '}', '\n'))
	return nil
}

// verifyDomain handles POST /v1/domains/verify. It responds with 409 if the domain is still
// pending.
func (s *Server) verifyDomain(c *call) error {
	name, w, err := s.parseDomainBody(c)
	if err != nil {
		return err
	}
	d, err := s.engine.VerifyDomain(s.ctx, c.account, name)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"domain":`...)
	b = appendString(b, d.Name)
	b = append(b, `,"status":"verified","verified_at":`...)
	b = appendTime(b, d.VerifiedAt)
	b = w.appendWarnings(b)
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// listDomains handles GET /v1/domains. The engine limits the domains per account, so there is no
// paging.
func (s *Server) listDomains(c *call) error {
	list, err := s.engine.Domains(s.ctx, c.account)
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
		b = appendString(b, d.Name)
		b = append(b, `,"status":"`...)
		b = append(b, domainStatus(d)...)
		b = append(b, `","created_at":`...)
		b = appendTime(b, d.CreatedAt)
		b = append(b, `,"verified_at":`...)
		b = appendTimeOrNull(b, d.VerifiedAt)
		b = append(b, '}')
	}
	b = s.warnOfParameters(c).appendWarnings(append(b, ']'))
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// getDomain handles GET /v1/domains/{domain}.
func (s *Server) getDomain(c *call) error {
	name, err := domainName(c.param)
	if err != nil {
		return errNotFound // no such domain can have been added
	}
	d, err := s.engine.Domain(s.ctx, c.account, name)
	if err != nil {
		return err
	}
	b := append([]byte(nil), '{')
	b = appendDomainFields(b, &d)
	b = append(b, `,"created_at":`...)
	b = appendTime(b, d.CreatedAt)
	b = append(b, `,"verified_at":`...)
	b = appendTimeOrNull(b, d.VerifiedAt)
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// deleteDomain handles DELETE /v1/domains/{domain} and returns 204.
func (s *Server) deleteDomain(c *call) error {
	name, err := domainName(c.param)
	if err != nil {
		return errNotFound
	}
	if err := s.engine.DeleteDomain(s.ctx, c.account, name); err != nil {
		return err
	}
	c.http.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// appendDomainFields appends domain, status and record.
func appendDomainFields(b []byte, d *engine.Domain) []byte {
	b = append(b, `"domain":`...)
	b = appendString(b, d.Name)
	b = append(b, `,"status":"`...)
	b = append(b, domainStatus(d)...)
	b = append(b, `","record":{"type":"TXT","name":`...)
	b = appendString(b, engine.ChallengeLabel+d.Name)
	b = append(b, `,"value":`...)
	b = appendString(b, engine.ChallengePrefix+d.Token)
	return append(b, '}')
}

func domainStatus(d *engine.Domain) string {
	if d.VerifiedAt.IsZero() {
		return "pending"
	}
	return "verified"
}

// parseDomainBody reads {"domain": string}.
func (s *Server) parseDomainBody(c *call) (string, *warnings, error) {
	text, w, err := s.stringMember(c, "domain")
	if err != nil {
		return "", nil, err
	}
	name, err := domainName(text)
	if err != nil {
		return "", nil, refusedValue("domain", text, err.Error())
	}
	return name, w, nil
}

// domainName returns the canonical form of a domain that an account can verify.
//
// It rejects public suffixes, from both the ICANN and the private section of the list, because the
// names below them have different owners. Unlisted suffixes are accepted, so that private DNS zones
// work.
func domainName(text string) (string, error) {
	switch {
	case strings.Contains(text, "://"):
		return "", errors.New("leave the scheme out, give the domain name alone")
	case strings.ContainsAny(text, "/?#"):
		return "", errors.New("leave the path out, give the domain name alone")
	case strings.Contains(text, "*"):
		return "", errors.New("wildcards are not needed: a domain covers its subdomains")
	case strings.Contains(text, "@"):
		return "", errors.New("give the domain name alone")
	}
	if _, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return "", errors.New("an IP address cannot be verified")
	}
	if strings.Contains(text, ":") {
		return "", errors.New("leave the port out, give the domain name alone")
	}
	name, err := hostName(text)
	if err != nil {
		return "", err
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return "", errors.New("an IP address cannot be verified") // written with non-ASCII digits
	}
	if !strings.Contains(name, ".") {
		return "", errors.New("a single label is not a domain anybody can own")
	}
	if suffix, _ := publicsuffix.PublicSuffix(name); suffix == name {
		return "", errors.New(name + " is a public suffix, which many people have names under")
	}
	if len(engine.ChallengeLabel)+len(name) > maxHostBytes {
		return "", errors.New("it is too long to have the challenge record below it")
	}
	return name, nil
}
