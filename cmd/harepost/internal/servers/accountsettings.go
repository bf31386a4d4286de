package servers

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
)

// accountSettings are what "servers sync" compares, as the API shows it.
type accountSettings struct {
	client.Account
	signingSecret string
	policy        client.DefaultPolicy
	format        *client.SignatureFormat // or nil
	credentials   map[string]client.Credential
	domains       map[string]client.Domain
	eventTypes    map[string]svixapi.EventType
	operational   map[string]operationalEndpoint // by URL
}

func readAccountSettings(ctx context.Context, from *server, of client.Account) (*accountSettings, error) {
	a, err := from.open(of.AccountID)
	if err != nil {
		return nil, err
	}
	defer a.close()
	s := &accountSettings{Account: of, credentials: map[string]client.Credential{}, domains: map[string]client.Domain{}, eventTypes: map[string]svixapi.EventType{}}
	if err := s.read(ctx, a); err != nil {
		return nil, from.explain(fmt.Errorf("read the account %q: %w", of.Name, err))
	}
	return s, nil
}

func (s *accountSettings) read(ctx context.Context, a *account) (err error) {
	if s.signingSecret, err = a.SigningSecret(ctx); err != nil {
		return err
	}
	if s.policy, err = a.DefaultPolicy(ctx); err != nil {
		return err
	}
	if format, err := a.SignatureFormat(ctx); err == nil {
		s.format = &format
	} else if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	for c, err := range a.Credentials(ctx) {
		if err != nil {
			return err
		}
		s.credentials[c.Name] = c
	}
	domains, err := a.Domains(ctx)
	if err != nil {
		return err
	}
	for _, d := range domains {
		if d.VerifiedAt == nil { // only a single domain has its record
			if d, err = a.Domain(ctx, d.Domain); err != nil {
				return err
			}
		}
		s.domains[d.Domain] = d
	}
	if s.operational, err = readOperational(ctx, a); err != nil {
		return err
	}
	types, err := svixapi.All[svixapi.EventType](ctx, a.fanOut, "/event-type", url.Values{"include_archived": {"true"}, "with_content": {"true"}})
	for _, t := range types {
		s.eventTypes[t.Name] = t
	}
	return err
}
