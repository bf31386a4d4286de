package commands

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// expiryNotice is how long before its expiry a key or token is reported.
const expiryNotice = 14 * 24 * time.Hour

// The kinds of credentials.
const (
	apiKey        = "api_key"
	svixToken     = "svix_token"
	adminToken    = "admin_token"
	operatorToken = "operator_token"
)

// A credential is a key or token that the command line was given.
type credential struct {
	Kind       string     `json:"kind"`
	Source     string     `json:"source"` // a flag, variable or file
	Refused    bool       `json:"refused"`
	Account    *idAndName `json:"account"`
	ID         string     `json:"id,omitempty"` // of a Svix token: its subject
	Name       string     `json:"name,omitempty"`
	Scope      string     `json:"scope,omitempty"`
	NoPayloads bool       `json:"no_payloads,omitempty"`
	ExpiresAt  *time.Time `json:"expires_at"`
}

type idAndName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

func (n idAndName) text() string {
	if n.Name == "" {
		return n.ID
	}
	return n.Name + " (" + n.ID + ")"
}

func (c *credential) label() string {
	return map[string]string{apiKey: "API key", svixToken: "Svix token", adminToken: "admin token", operatorToken: "operator token"}[c.Kind]
}

func (c *credential) facts(now time.Time) []string {
	if c.Refused {
		return []string{"refused"}
	}
	facts := []string{idAndName{c.ID, c.Name}.text(), labeled("scope", c.Scope)}
	if c.NoPayloads {
		facts = append(facts, "no payloads")
	}
	if c.ExpiresAt != nil {
		facts = append(facts, "expires "+terminal.MomentText(c.ExpiresAt, now))
	}
	return facts
}

// identify describes the credentials, and selects the operator's if both are valid.
func (s *survey) identify(parsed *kong.Context) error {
	source := func(flag, variable string) string {
		if remote.IsGiven(parsed, flag) {
			return "--" + flag
		}
		return variable
	}
	f := s.flags
	if f.APIKey != "" && f.AccountID == "" {
		c := credential{Kind: apiKey, Source: source("api-key", "HAREPOST_API_KEY")}
		if f.HasSvixToken() {
			c.Kind = svixToken
		}
		if err := s.addCredential(c, f.ProvideSession); err != nil {
			return err
		}
	}
	c := credential{Kind: adminToken, Source: cmp.Or(f.AdminTokenFile, source("admin-token", "HAREPOST_ADMIN_TOKEN"))}
	switch {
	case f.AccountID != "":
		return s.addCredential(c, f.ProvideSession)
	case f.Operator().HasToken():
		return s.addCredential(c, f.Operator().ProvideSession)
	}
	return nil
}

func (s *survey) addCredential(c credential, dial func() (*remote.Session, error)) error {
	api, err := dial()
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	if c.Kind == svixToken {
		err = s.describeSvixToken(api, &c)
	} else {
		err = s.describeKey(api, &c)
	}
	refused, ok := errors.AsType[*client.Error](err)
	s.isHarepost = s.isHarepost || err == nil || ok && refused.RequestID != ""
	switch {
	case ok && refused.Status == http.StatusServiceUnavailable:
		s.isUnavailable = true
		s.addError("credential", "", "The server cannot check the %s from %s now: %v", c.label(), c.Source, err)
	case err != nil:
		c.Refused = errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrForbidden)
		s.addError("credential", "", "The %s from %s: %v", c.label(), c.Source, s.flags.Explain(err))
	case c.Kind != svixToken && (s.api == nil || c.Scope != client.ScopeBackup):
		s.api, s.isOperator, s.accountID = api, c.Kind != apiKey, ""
		if c.Account != nil {
			s.accountID = c.Account.ID
		}
	}
	if err == nil && c.ExpiresAt != nil && c.ExpiresAt.Sub(s.now) < expiryNotice {
		create := map[string]string{apiKey: "keys create --scope ", operatorToken: "operator-tokens create --scope ", svixToken: "svix token"}[c.Kind]
		s.addWarning("expiry", "harepost "+create+c.Scope, "The %s expires %s.", c.label(), terminal.MomentText(c.ExpiresAt, s.now))
	}
	s.Credentials = append(s.Credentials, c)
	return nil
}

// describeKey asks the server about an API key or the operator's token.
func (s *survey) describeKey(api *remote.Session, c *credential) error {
	var session struct {
		Role, Scope string
		Account     *idAndName
		Payloads    *bool
		Key         *client.Key
	}
	err := api.Get(s.ctx, "/v1/session", &session)
	// A route that needs the credential explains a refusal better. It also serves behind a proxy that
	// withholds sessions, and for an API key given as the admin token.
	if isWithheld(err) || err == nil && c.Kind == adminToken && session.Role != "operator" {
		session.Account, session.Key = nil, nil
		err = api.Get(s.ctx, map[string]string{apiKey: "/v1/domains", adminToken: "/v1/accounts?limit=1"}[c.Kind], nil)
	}
	if err != nil {
		return err
	}
	c.Account, c.Scope, c.NoPayloads = session.Account, cmp.Or(session.Scope, client.ScopeFull), session.Payloads != nil && !*session.Payloads
	if session.Role == "operator" {
		c.Kind = adminToken
	}
	if k := session.Key; k != nil {
		c.ID, c.Name, c.ExpiresAt = k.ID, k.Name, k.ExpiresAt
		if c.Kind == adminToken {
			c.Kind = operatorToken
		}
	}
	if id := s.flags.AccountID; id != "" {
		var a client.Account
		if err := api.Get(s.ctx, "/v1/accounts/"+id, &a); err != nil {
			return fmt.Errorf("account %s: %w", id, err)
		}
		c.Account = &idAndName{id, a.Name}
	}
	return nil
}

// describeSvixToken tries a JWT, and reads its claims.
func (s *survey) describeSvixToken(api *remote.Session, c *credential) error {
	if err := api.Get(s.ctx, "/api/v1/event-type?limit=1", nil); err != nil {
		return err
	}
	_, rest, _ := strings.Cut(s.flags.APIKey, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	var claims struct {
		Sub string
		Exp float64
	}
	if text, err := base64.RawURLEncoding.DecodeString(encoded); err == nil && json.Unmarshal(text, &claims) == nil {
		c.ID = claims.Sub
		if claims.Exp > 0 {
			c.ExpiresAt = new(time.Unix(int64(claims.Exp), 0).UTC())
		}
	}
	return nil
}
