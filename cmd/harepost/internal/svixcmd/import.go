package svixcmd

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/sviximport"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

// ImportCmd implements "harepost import".
type ImportCmd struct {
	Svix importSvixCmd `cmd:"" help:"Copy event types, applications and endpoints from a running Svix."`
}

type importSvixCmd struct {
	URL    string `name:"url" required:"" placeholder:"URL" help:"URL of the Svix server to read from."`
	Token  string `name:"token" required:"" placeholder:"TOKEN" help:"The organization's token for Svix. @FILE reads a file and - reads standard input. Prefer those or the environment variable: other users can see command lines."`
	CAFile string `name:"tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for Svix's certificate."`

	ToURL    string `name:"to-url" env:"HAREPOST_URL" default:"http://127.0.0.1:8080" help:"URL of the Harepost server to write to."`
	ToAPIKey string `name:"to-api-key" env:"HAREPOST_API_KEY" placeholder:"KEY" help:"API key or token of the Harepost account to write to. Same format as --token."`
	ToCAFile string `name:"to-tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for Harepost's certificate."`

	Secrets     string        `name:"secrets" placeholder:"FILE" help:"JSON file with the values that Svix hides, or - for standard input."`
	Overwrite   bool          `name:"overwrite" help:"Also replace the objects that Harepost already has, to copy changes since an earlier run. A setting with hidden values is replaced only if --secrets has them all."`
	TrustURLs   bool          `name:"trust-urls" help:"Let the copied endpoints reach the private addresses of the server's --egress-allow. Use it only if you chose or reviewed every URL."`
	DryRun      bool          `name:"dry-run" help:"Write nothing. List the problems that the import would have, including what Harepost would refuse. Scripts, filters and credentials are not validated, and of the limits on numbers only that of endpoints per application is checked."`
	Concurrency int           `name:"concurrency" default:"8" help:"Number of applications to copy concurrently, 1 to 64. Lower it if Svix responds with 429."`
	Retries     int           `name:"retries" default:"10" help:"How often to repeat a request after a 429, a 5xx or a lost response."`
	Timeout     time.Duration `name:"timeout" env:"HAREPOST_TIMEOUT" default:"30s" help:"Timeout for each request."`
	JSON        bool          `name:"json" env:"HAREPOST_JSON" help:"Print the summary as JSON."`
}

const maxImportConcurrency = 64

// Help returns the text that kong shows below the usage line.
func (c *importSvixCmd) Help() string {
	return `Ids, uids, secrets, headers, scripts with their variables, OAuth clients, CAs, filters and order are kept; messages are not copied, nor are the inboxes and consumers of another Harepost. Svix is only read. To resume an import, run it again.

A customer may have entered an endpoint's URL. Without --trust-urls, copies therefore reach only public addresses and those of the server's --portal-egress-allow.

Whatever is not copied is listed with what to do, and the exit status is 1. An endpoint is copied disabled if Harepost refuses its script, or if Svix hides one of its values: a sensitive header, an Ed25519 private key, the secret of an OAuth client, or a client certificate. If you have the values, put them into the file of --secrets:

  {"ep_...": {"headers": {"Authorization": "Bearer ..."}, "secret": "whsk_...",
              "oauth": {"clientSecret": "..."}, "mtls": {"identity": "-----BEGIN ..."}}}

identity is the private key and the certificate in one PEM text. oauth can also have refreshToken, jwtParams, extraParams and extraHeaders. An endpoint of another Harepost may need signatureSecret.`
}

// Validate checks the ranges of the numbers.
func (c *importSvixCmd) Validate() error {
	if c.Concurrency < 1 || c.Concurrency > maxImportConcurrency {
		return fmt.Errorf("--concurrency must be from 1 to %d, not %d", maxImportConcurrency, c.Concurrency)
	}
	if c.Retries < 0 {
		return fmt.Errorf("--retries must be 0 or more, not %d", c.Retries)
	}
	return nil
}

// An importServer is the source or the destination.
type importServer struct {
	remote.Flags
	role, token, tokenFlag string
}

// Run imports, and prints the summary even if the import stops early.
func (c *importSvixCmd) Run(sh *terminal.Shell) (err error) {
	source := importServer{remote.Flags{URL: c.URL, CAFile: c.CAFile, Timeout: c.Timeout, Unchecked: true}, "source", c.Token, "--token"}
	destination := importServer{
		remote.Flags{URL: c.ToURL, CAFile: c.ToCAFile, Timeout: c.Timeout, Prefix: "to-"},
		"destination", c.ToAPIKey, "--to-api-key (HAREPOST_API_KEY)",
	}
	progress := newImportProgress(sh.Err)
	o := sviximport.Options{Concurrency: c.Concurrency, Overwrite: c.Overwrite, TrustURLs: c.TrustURLs, DryRun: c.DryRun, Progress: progress.show}
	if o.Secrets, err = sviximport.ReadSecrets(sh, c.Secrets); err != nil {
		return err
	}
	if o.Source, err = source.dial(sh, c.Retries, progress); err != nil {
		return err
	}
	defer o.Source.HTTP.CloseIdleConnections()
	if o.Destination, err = destination.dial(sh, c.Retries, progress); err != nil {
		return err
	}
	defer o.Destination.HTTP.CloseIdleConnections()

	summary, err := sviximport.Run(sh.Ctx, o)
	progress.line.Erase()
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, summary); err != nil {
			return err
		}
	} else if err == nil || summary.Totals != (sviximport.Totals{}) {
		c.printSummary(sh, summary)
	}
	switch _, inSource := errors.AsType[sviximport.SourceError](err); {
	case err != nil && sh.Ctx.Err() != nil:
		return exit.ErrInterrupted
	case inSource:
		return source.explain(err)
	case err != nil:
		return destination.explain(err)
	case len(summary.Problems) > 0:
		return fmt.Errorf("%s your attention before you switch to Harepost", phrase.Plural(len(summary.Problems), "problem needs", "problems need"))
	}
	return nil
}

func (s importServer) dial(sh *terminal.Shell, retries int, progress *importProgress) (*svixapi.Client, error) {
	text, err := flagvalue.ReadText(sh, s.tokenFlag, s.token)
	if err != nil {
		return nil, err
	}
	token := strings.TrimSpace(string(text))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return nil, exit.Usagef("%s must be one line with the key or token for the %s", s.tokenFlag, s.role)
	}
	s.URL = withoutRoot(s.URL)
	base, h, err := s.HTTP()
	if err != nil {
		return nil, err
	}
	if masked := weburl.Mask(base); masked != base {
		return nil, exit.Usagef("--%surl %s has credentials, but requests carry the token in their place: remove them", s.Prefix, masked)
	}
	return &svixapi.Client{
		API:     remote.API{Base: base, Token: token, UserAgent: remote.UserAgent(), HTTP: h},
		Retries: retries,
		OnRetry: func(err error, wait time.Duration) { progress.showRetry(s.role, err, wait) },
	}, nil
}

// explain names the server that failed, and adds advice and an exit status.
func (s importServer) explain(err error) error {
	switch {
	case svixapi.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden):
		return exit.With(exit.NotAllowed, fmt.Errorf("%s: %w (%s must give access to the whole organization)", s.role, err, s.tokenFlag))
	case svixapi.HasStatus(err, http.StatusNotFound):
		err = fmt.Errorf("%w (--url must name Svix's API, and --to-url a Harepost server that has /api/v1)", err)
	}
	return fmt.Errorf("%s: %w", s.role, s.Explain(err))
}
