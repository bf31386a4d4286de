package svixcmd

import (
	"os"
	"regexp"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// inboxFlags holds the settings that both create and update take.
type inboxFlags struct {
	Provider        *string `name:"provider" complete:"providers" placeholder:"NAME" help:"The service that sends the webhooks, such as stripe or github, from inboxes providers."`
	SecretFile      *string `name:"secret-file" xor:"secret" placeholder:"FILE" help:"File with the provider's secret, or - for standard input."`
	Secret          *string `name:"secret" xor:"secret" placeholder:"SECRET" help:"The provider's secret. Prefer --secret-file or the environment variable: other users can see command lines."`
	VerifyTokenFile *string `name:"verify-token-file" placeholder:"FILE" help:"File with the token of Meta's handshake, or - for standard input."`
	Rules           *string `name:"rules" placeholder:"FILE" help:"JSON file that says how to verify a custom provider, or - for standard input."`
}

func (i inboxFlags) fields(sh *terminal.Shell) (fields, error) {
	f := fields{}
	setField(f, "provider", i.Provider)
	if i.Secret != nil {
		if info, err := os.Stat(*i.Secret); err == nil && info.Mode().IsRegular() {
			view.Warn(sh, "--secret is the name of a file, and that name counts as the secret: to read the file, set it again with --secret-file")
		}
	}
	for _, err := range []error{
		f.setSecret(sh, "secret", "--secret", i.Secret),
		f.setSecret(sh, "secret", "--secret-file", asFile(i.SecretFile)),
		f.setSecret(sh, "verifyToken", "--verify-token-file", asFile(i.VerifyTokenFile)),
		f.setObject(sh, "rules", "--rules", asFile(i.Rules)),
	} {
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

// asFile returns a file's name as @FILE, or nil.
func asFile(name *string) *string {
	if name == nil {
		return nil
	}
	return new("@" + *name)
}

// assignment matches a line of a .env file. The padding of base64 does not match.
var assignment = regexp.MustCompile(`^\s*(export +)?[A-Z][A-Z0-9]*_[A-Z0-9_]+ *=[^=]`)

// setSecret adds the secret that a flag holds or names, if the flag was given. The server checks its
// form, and a key in PEM has several lines.
func (f fields) setSecret(sh *terminal.Shell, name, flag string, value *string) error {
	if value == nil {
		return nil
	} else if *value == "" {
		return exit.Usagef("%s is empty", flag)
	}
	secret, err := flagvalue.Secret(*value).ReadLines(sh, flag)
	f[name] = secret
	if assignment.MatchString(secret) {
		view.Warn(sh, flag+" looks like NAME=VALUE, and all of it counts as the secret: if only the value is meant, set it again")
	}
	return err
}
