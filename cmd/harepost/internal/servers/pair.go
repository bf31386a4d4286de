package servers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// pairFlags name two servers: --url is the one to copy from, and --to-url the one to copy to.
type pairFlags struct {
	remote.AdminFlags `embed:""`

	ToURL        string           `name:"to-url" env:"HAREPOST_TO_URL" required:"" placeholder:"URL" help:"URL of the server to copy to. --url is the server to copy from."`
	ToAdminToken flagvalue.Secret `name:"to-admin-token" env:"HAREPOST_TO_ADMIN_TOKEN" placeholder:"@FILE" help:"The admin token of --to-url, if it has another one: @FILE, or - for standard input. The variable holds the token itself."`
	ToCAFile     string           `name:"to-tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for the certificate of --to-url."`
}

// connect returns both servers, with their accounts. Call close on each.
func (f *pairFlags) connect(sh *terminal.Shell) (from, to *server, err error) {
	other := remote.AdminFlags{
		Flags:      remote.Flags{URL: f.ToURL, CAFile: f.ToCAFile, Timeout: f.Timeout, Prefix: "to-"},
		AdminToken: f.AdminToken, AdminTokenFile: f.AdminTokenFile,
	}
	switch token, err := f.ToAdminToken.Read(sh, "--to-admin-token"); {
	case err != nil:
		return nil, nil, err
	case strings.ContainsFunc(token, unicode.IsControl):
		return nil, nil, exit.Usagef("--to-admin-token has a control character in it")
	case token != "":
		other.AdminToken, other.AdminTokenFile = token, ""
	}
	from, to = &server{flags: f.AdminFlags}, &server{flags: other}
	for _, s := range []*server{from, to} {
		if s.admin, err = s.flags.ProvideSession(); err != nil {
			return nil, nil, err
		}
	}
	if from.admin.BaseURL() == to.admin.BaseURL() && (!strings.HasPrefix(f.URL, "unix:") || f.URL == f.ToURL) {
		return nil, nil, exit.Usagef("--url and --to-url are both %s: give the server to copy from as --url or HAREPOST_URL", from)
	}
	for _, s := range []*server{from, to} {
		if err := s.readAccounts(sh.Ctx); err != nil {
			from.close()
			to.close()
			return nil, nil, err
		}
	}
	return from, to, nil
}

// A server is one of the two, as its operator sees it.
type server struct {
	flags    remote.AdminFlags
	admin    *remote.Session
	accounts []client.Account // as connect has read them
}

// String returns the server's URL.
func (s *server) String() string { return weburl.Mask(s.flags.URL) }

func (s *server) close() { s.admin.CloseIdleConnections() }

func (s *server) readAccounts(ctx context.Context) error {
	for a, err := range s.admin.Accounts(ctx) {
		if err != nil {
			return s.explain(err)
		}
		s.accounts = append(s.accounts, a)
	}
	return nil
}

// explain names the server in the error of a call, and adds advice and an exit status.
func (s *server) explain(err error) error {
	if s.flags.Prefix != "" && errors.Is(err, client.ErrUnauthorized) {
		return exit.With(exit.NotAllowed, fmt.Errorf("%s: %w: give its token as --to-admin-token or HAREPOST_TO_ADMIN_TOKEN", s, err))
	}
	return fmt.Errorf("%s: %w", s, s.flags.Explain(err))
}

// find returns the account with an id, or the only one with a name. Without one, its status is
// exit.NotFound.
func (s *server) find(ref string) (client.Account, error) {
	found := slices.DeleteFunc(slices.Clone(s.accounts), func(a client.Account) bool { return a.AccountID != ref && a.Name != ref })
	switch len(found) {
	case 0:
		return client.Account{}, exit.With(exit.NotFound, fmt.Errorf("%s has no account %q, see `harepost accounts list --url %[1]s`", s, ref))
	case 1:
		return found[0], nil
	}
	return client.Account{}, exit.With(exit.Conflict, fmt.Errorf(
		"%s has %d accounts with the name %q, and accounts are matched by name: rename one with `harepost accounts set %s --name NAME --url %[1]s`", s, len(found), ref, found[1].AccountID))
}

// An account has the clients with which the operator acts on one account of a server.
type account struct {
	*remote.Session
	fanOut *svixapi.Client
}

// open returns the clients for an account's id. Call close on it.
func (s *server) open(id string) (*account, error) {
	session, err := remote.AccountFlags{Flags: s.flags.Flags, AccountID: id, AdminToken: s.flags.AdminToken, AdminTokenFile: s.flags.AdminTokenFile}.ProvideSession()
	if err != nil {
		return nil, err
	}
	return &account{session, &svixapi.Client{API: session.API}}, nil
}

func (a *account) close() { a.CloseIdleConnections() }
