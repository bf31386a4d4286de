package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/pasted"
)

// A devAccount is the account that serve --dev creates for the developer. The engine stores only a
// hash of the key, so the key itself is kept in DevAccountFile and printed at every start.
type devAccount struct {
	AccountID string `json:"account_id"`
	APIKey    string `json:"api_key"`

	// HidesSecret is set once the signing secret may be a given one, which is never printed.
	HidesSecret bool `json:"hides_secret,omitempty"`
}

// The variables that give the --dev account a key and a signing secret. Their values may be real ones.
const (
	keyVariable    = "HAREPOST_API_KEY"
	secretVariable = "HAREPOST_SIGNING_SECRET"
)

// OtherVariables implements cmdline.VariableReader.
func (c *Cmd) OtherVariables() []string {
	if c.Dev {
		return []string{keyVariable, secretVariable}
	}
	return nil
}

// devAccountName is the name of the --dev account.
const devAccountName = "dev"

// openDevAccount returns the --dev account with a valid key. It uses the account in the file, then
// the oldest account named "dev" (a restored backup lacks the file), and otherwise creates one. If
// the key or account was replaced, note explains why.
func openDevAccount(ctx context.Context, e *engine.Engine, dataDir string) (a devAccount, id engine.AccountID, note string, err error) {
	file := filepath.Join(dataDir, datadir.DevAccountFile)
	if a, err = readDevAccount(file); err != nil {
		return a, 0, "", err
	}
	if id, err = e.Authenticate([]byte(a.APIKey)); err == nil {
		return a, id, "", nil
	} else if !errors.Is(err, engine.ErrUnauthorized) {
		return a, 0, "", fmt.Errorf("dev account: %w", err)
	}
	// The file is written after the key is durable. A crash in between only leaves an unused key.
	if id, note = findDevAccount(e, a); id != 0 {
		a.HidesSecret = a.HidesSecret || a.AccountID != id.String() // the file that would tell is lost
		_, a.APIKey, err = e.Accounts().CreateKey(ctx, id, engine.KeyOptions{})
	} else {
		var made engine.NewAccount
		made, err = e.Accounts().Create(ctx, devAccountName)
		id, a = made.Account.ID, devAccount{APIKey: made.APIKey}
	}
	if err != nil {
		return a, 0, "", fmt.Errorf("dev account: %w", err)
	}
	a.AccountID = id.String()
	return a, id, note, writeDevAccount(file, a)
}

// findDevAccount returns the account to use when kept's key is invalid, or 0 if there is none.
func findDevAccount(e *engine.Engine, kept devAccount) (id engine.AccountID, note string) {
	if id, err := engine.ParseAccountID(kept.AccountID); err == nil {
		if _, err := e.Accounts().Get(id); err == nil {
			return id, fmt.Sprintf("The key of %s was revoked: this is a new one, for the same account.", kept.AccountID)
		}
	}
	if kept.AccountID != "" {
		note = fmt.Sprintf("The account %s in %s no longer exists: ", kept.AccountID, datadir.DevAccountFile)
	}
	if named := e.Accounts().Named(devAccountName); len(named) > 0 {
		id = named[0].ID
		if note != "" {
			return id, note + fmt.Sprintf("this is a new key for %s, which is also named %s.", id, devAccountName)
		}
		return id, fmt.Sprintf("%s was missing: this is a new key for the existing account %s (%s).", datadir.DevAccountFile, devAccountName, id)
	}
	if note != "" {
		note += "this is a new account, with no deliveries."
	}
	return 0, note
}

// readDevAccount returns the zero devAccount when there is no file.
func readDevAccount(file string) (devAccount, error) {
	var a devAccount
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	if err != nil {
		return a, fmt.Errorf("dev account: %s: %w (remove the file to get a new key)", file, err)
	}
	return a, nil
}

// writeDevAccount replaces the file atomically. Only its owner can read it.
func writeDevAccount(file string, a devAccount) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(file), datadir.DevAccountFile+".*") // mode 0600
	if err != nil {
		return fmt.Errorf("dev account: %w", err)
	}
	defer os.Remove(f.Name()) // a no-op after the rename
	_, err = f.Write(append(text, '\n'))
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return fmt.Errorf("dev account: %w", err)
	}
	return nil
}

// showDevAccount opens the account of --dev and prints how to use it.
func (srv *Server) showDevAccount(sh *terminal.Shell) error {
	ctx := context.WithoutCancel(sh.Ctx) // Run handles a signal that arrives now
	a, id, note, err := openDevAccount(ctx, srv.engine, srv.cfg.DataDir)
	if err != nil {
		return err
	}
	secret, err := srv.applyDevSecret(ctx, id, a)
	if err != nil {
		return fmt.Errorf("dev account: %w", err)
	}
	if note != "" {
		note = "\n" + note + "\n"
	}
	printDevAccount(sh.Out, srv.URL(), srv.curl("/v1/send"), note, srv.applyDevKey(ctx, id, a), secret)
	if url := srv.ConsoleURL(); url != "" {
		fmt.Fprintf(sh.Out, "Sign in to the console with the key:\n\n  %s\n\n", url)
	}
	return nil
}

// readVariable returns a variable's value without the quotes that Docker leaves around it.
func readVariable(name string) string { return pasted.Unquote(os.Getenv(name)) }

// applyDevKey gives the account the key in keyVariable, if any. It returns the key as it may be printed.
func (srv *Server) applyDevKey(ctx context.Context, id engine.AccountID, a devAccount) string {
	given := readVariable(keyVariable)
	if given == "" {
		return a.APIKey
	}
	err := errors.New("it is the admin token")
	if given != srv.cfg.AdminToken {
		err = srv.engine.Accounts().SetKey(ctx, id, keyVariable, given)
	}
	if err != nil {
		srv.log.Warn(keyVariable+" is ignored: use the printed key, or correct the variable", "error", err)
		return a.APIKey
	}
	return "$" + keyVariable
}

// applyDevSecret gives the account the secret in secretVariable, if any. It returns the secret as it may be printed.
func (srv *Server) applyDevSecret(ctx context.Context, id engine.AccountID, a devAccount) (string, error) {
	given := readVariable(secretVariable)
	err := engine.CheckSigningSecret(given)
	if err == nil {
		a.HidesSecret = true // also at a later start without the variable
		if err = writeDevAccount(filepath.Join(srv.cfg.DataDir, datadir.DevAccountFile), a); err == nil {
			_, err = srv.engine.Accounts().SetSigningSecret(ctx, id, given, 0)
		}
		return "$" + secretVariable, err
	}
	if given != "" {
		srv.log.Warn(secretVariable+" is ignored: use the printed secret, or correct the variable", "error", err)
	}
	if a.HidesSecret {
		return "$(harepost secret show)", nil
	}
	return srv.engine.Accounts().SigningSecret(id)
}

// printDevAccount prints the credentials and commands for a first delivery. A shell may have to expand
// key and secret.
func printDevAccount(w io.Writer, url, curl, note, key, secret string) {
	p := terminal.PainterFor(w)
	fmt.Fprintf(w, `
%s on %s
%s
  %s  %s
  %s  %s

Receive in one terminal:

  harepost listen --secret %s

Send in another:

  %s \
    -H "Authorization: Bearer %s" \
    -H 'Content-Type: application/json' \
    -d '{"target":"http://127.0.0.1:9000/hello","body":{"hello":"world"},"sign":true}'

`, p.Bold("Harepost, development mode,"), p.Bold(url), note, p.Dim("key           "), key, p.Dim("signing secret"), secret,
		secret, curl, key)
}
