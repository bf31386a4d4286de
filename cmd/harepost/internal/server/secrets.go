package server

import (
	"fmt"
	"regexp"
	"unicode/utf8"
)

const minSecretChars = 16

// unexpanded matches a whole reference of a shell, Kubernetes or Windows. Without brackets it must be the
// whole value, because a "$" is common in passwords.
var unexpanded = regexp.MustCompile(`\$\([A-Za-z_].*\)|\$\{[A-Za-z_].*\}|^["']?(\$[A-Za-z_]\w*|%[A-Za-z_]\w+%|\x60[a-z]+ .*\x60)["']?$`)

// checkSecret refuses a secret that could be guessed. The error does not show it. The format of the events
// secret already rules that out.
func (c *Cmd) checkSecret(flag, secret string) error {
	const remedy = "use a random one, such as the output of `openssl rand -hex 24`"
	switch {
	case secret == "" || c.Dev && !c.DevPublic:
		return nil
	case utf8.RuneCountInString(secret) < minSecretChars:
		return fmt.Errorf("%s is shorter than %d characters, and could be guessed: %s", flag, minSecretChars, remedy)
	case len(unexpanded.ReplaceAllString(secret, "")) < minSecretChars:
		return fmt.Errorf("%s is a reference such as $NAME or $(command) that was not expanded, and could be guessed: %s", flag, remedy)
	}
	return nil
}

// checkJWTSecret also says what a new secret breaks, because a refused JWT gets only Svix's "Invalid token".
func (c *Cmd) checkJWTSecret(secret string) error {
	if err := c.checkSecret("--svix-jwt-secret", secret); err != nil {
		return fmt.Errorf("%w; a new secret revokes all JWTs and portal links, so give your backend an API key, or a new JWT from `harepost svix token`", err)
	}
	return nil
}
