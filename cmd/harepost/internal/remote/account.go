package remote

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// AccountFlags holds the flags of commands that act on an account: with its API key, or as the
// operator.
type AccountFlags struct {
	Flags      `embed:"" group:"Connection and output"`
	APIKey     string `name:"api-key" group:"Connection and output" env:"HAREPOST_API_KEY" placeholder:"hp_live_..." help:"The account's API key. Prefer the environment variable: other users can see command lines."`
	AccountID  string `name:"account-id" group:"Connection and output" env:"HAREPOST_ACCOUNT_ID" names:"account" placeholder:"ACCOUNT" help:"Act on the account with this id or name, using the admin token instead of an API key."`
	AdminToken string `name:"admin-token" group:"Connection and output" env:"HAREPOST_ADMIN_TOKEN" placeholder:"TOKEN" help:"The server's admin token, for --account-id. Prefer the environment variable."`

	AdminTokenFile string `name:"admin-token-file" group:"Connection and output" env:"HAREPOST_ADMIN_TOKEN_FILE" placeholder:"FILE" type:"path" help:"File that contains the admin token."`
}

// Operator returns the flags for a request with the admin token that names no account.
func (k AccountFlags) Operator() AdminFlags {
	return AdminFlags{Flags: k.Flags, AdminToken: k.AdminToken, AdminTokenFile: k.AdminTokenFile}
}

// ProvideSession returns a session that acts on the selected account.
func (k AccountFlags) ProvideSession() (*Session, error) {
	switch {
	case k.AccountID != "":
		token, err := k.Operator().requiredToken()
		if err != nil {
			return nil, err
		}
		k.accountID = k.AccountID
		return k.Dial(token, "")
	case k.APIKey != "":
		return k.Dial(k.APIKey, "")
	case k.Operator().HasToken():
		return nil, exit.Usagef("no API key: set HAREPOST_API_KEY or --api-key, or use the admin token with --account-id NAME (see `harepost accounts list`)")
	}
	return nil, exit.Usagef("no API key: set HAREPOST_API_KEY or --api-key (get one from `harepost accounts create NAME` or `harepost serve --dev`)")
}

// AccountFlag returns what a suggested command needs to act on the same account of the same server, or "".
func (k AccountFlags) AccountFlag() (flags string) {
	if k.NeedsURL() {
		flags = " --url " + terminal.Word(weburl.Mask(k.URL))
	}
	if k.AccountID != "" {
		flags += " --account-id " + terminal.Word(k.AccountID)
	}
	return flags
}

// HasSvixToken reports whether the command uses a JWT, which /v1 does not accept.
func (k AccountFlags) HasSvixToken() bool {
	return k.AccountID == "" && strings.HasPrefix(k.APIKey, "eyJ")
}

// AroundRun implements cmdline.Wrapper.
func (k *AccountFlags) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	if err := k.selectAccount(parsed); err != nil {
		return err
	}
	return k.RunWithNames(sh, parsed, run)
}

// selectAccount lets an API key precede HAREPOST_ACCOUNT_ID, because scripts have set both since before
// most commands read that variable.
func (k *AccountFlags) selectAccount(parsed *kong.Context) error {
	switch isFlag := IsGiven(parsed, "account-id"); {
	case isFlag && k.AccountID == "":
		return exit.Usagef("--account-id must not be empty: leave it out to use the API key")
	case !isFlag && k.APIKey != "":
		k.AccountID = ""
	}
	return nil
}

// IsGiven reports whether a flag is on the command line.
func IsGiven(parsed *kong.Context, flag string) bool {
	return slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == flag })
}

// forAccount returns a transport that makes the operator's requests for an account. /api/v1 does not
// accept the admin token, so its requests go to /v1/fan-out.
func forAccount(base, id string, next roundTrip) roundTrip {
	return func(req *http.Request) (*http.Response, error) {
		address := req.URL.String()
		if rest, ok := strings.CutPrefix(address, base+SvixRoot+"/"); ok {
			address = base + "/v1/fan-out/" + rest
		}
		u, err := url.Parse(address)
		if err != nil {
			return nil, err
		}
		query := u.Query()
		query.Set("account_id", id)
		u.RawQuery = query.Encode()
		req = req.Clone(req.Context())
		req.URL = u
		return next(req)
	}
}
