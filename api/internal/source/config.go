package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/textfile"
)

// A config is the parsed URL of a source.
type config struct {
	name    string
	kind    string // "postgres" or "nats"
	address string // without credentials and parameters
	account string // an id or a name
	poll    time.Duration
	driver  driver

	knownAppsOnly bool // create_apps=false: a message does not create its application
}

// A location is a source's URL in parts. Package url refuses the lists of hosts that both kinds allow.
type location struct {
	scheme, userinfo, hosts, path string
	parameters                    url.Values // those that are not taken yet
	known                         []string   // the names that were asked for
}

var (
	hostList      = regexp.MustCompile(`^((\[[\w:.%]+\]|[^\[\]:,&=]*)(:\d+)?(,|$))*$`)
	parameterList = regexp.MustCompile(`^((\w[\w.]*=[^&?@]*)?(&|$))*$`)
)

const escapeAdvice = "; in a password or a value, write a space and # % & / ; ? @ as %20 and %23 %25 %26 %2F %3B %3F %40"

func parseLocation(text string) (l *location, err error) {
	l = new(location)
	text, query, _ := strings.Cut(pasted.Unquote(text), "?")
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		return nil, errors.New("it must be a URL that begins with postgres://, nats:// or tls://")
	}
	if furtherServer.MatchString(rest) {
		if rest, err = joinServers(scheme, rest); err != nil {
			return nil, err
		}
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		l.userinfo, rest = rest[:at+1], rest[at+1:]
	}
	l.scheme = strings.ToLower(scheme)
	if l.hosts, l.path, ok = strings.Cut(rest, "/"); ok {
		l.path = "/" + l.path
	}
	// After a slip in the punctuation, any part may hold a password, so no error quotes the text.
	if !hostList.MatchString(l.hosts) || strings.ContainsAny(l.userinfo, "/#") {
		return nil, errors.New("its hosts must be HOST or HOST:PORT, joined by commas" + escapeAdvice)
	}
	l.parameters, err = url.ParseQuery(strings.ReplaceAll(query, "+", "%2B")) // in libpq's URLs a plus is no space
	if err != nil || !parameterList.MatchString(query) || strings.ContainsAny(l.path, "&=") {
		return nil, errors.New("its parameters must follow one ?, as NAME=VALUE, joined by &" + escapeAdvice)
	}
	if strings.Contains(l.hosts+l.path, "#") {
		return nil, errors.New("it must have no fragment" + escapeAdvice)
	}
	for _, name := range slices.Sorted(maps.Keys(l.parameters)) {
		if len(slices.Compact(slices.Clone(l.parameters[name]))) > 1 {
			return nil, fmt.Errorf("it has the parameter %q twice: remove one", name)
		}
	}
	return l, nil
}

// hasPassword reports whether a password follows the user.
func (l *location) hasPassword() bool {
	_, password, _ := strings.Cut(strings.TrimSuffix(l.userinfo, "@"), ":")
	return password != ""
}

// take removes a parameter, and returns its value.
func (l *location) take(name string) string {
	defer l.parameters.Del(name)
	l.known = append(l.known, name)
	return l.parameters.Get(name)
}

// checkRest returns an error for a parameter that was not taken. With passOn, that is only a mistyped one.
func (l *location) checkRest(passOn bool) error {
	for _, name := range slices.Sorted(maps.Keys(l.parameters)) {
		if meant := nearest.Mistyped(name, l.known); len(meant) > 0 && !slices.Contains(l.known, name) {
			return fmt.Errorf("it has no parameter %q%s", name, nearest.Question(meant))
		} else if !passOn {
			return fmt.Errorf("it has no parameter %q; there are %s", name, strings.Join(l.known, ", "))
		}
	}
	return nil
}

var sourceName = regexp.MustCompile(`^\w[\w.-]{0,127}$`)

// parseConfig parses a source's URL. Also with an error, it returns what it has read.
func parseConfig(text string) (c config, err error) {
	l, err := parseLocation(text)
	if err != nil {
		return c, err
	}
	name, poll := l.take("name"), l.take("poll")
	c.account = l.take("account")
	hasCreateApps, createApps := l.parameters.Has("create_apps"), l.take("create_apps")
	c.knownAppsOnly = createApps == "false"
	if strings.HasPrefix(l.scheme, "postgresql+") { // SQLAlchemy names its driver there
		l.scheme = "postgresql"
	}
	switch l.scheme {
	case "postgres", "postgresql":
		c.kind = "postgres"
		c.driver, c.name, err = newPostgres(l)
	case "nats", "tls":
		c.kind = "nats"
		c.driver, c.name, err = newJetStream(l)
	default:
		err = fmt.Errorf("its scheme is %q; it must be postgres, nats or tls", l.scheme)
	}
	if c.name = cmp.Or(name, c.name); !sourceName.MatchString(c.name) {
		err = cmp.Or(err, fmt.Errorf("its name is %q; set name= to at most 128 letters, digits, hyphens, underscores and dots", c.name))
		c.name = ""
	}
	c.poll, _ = time.ParseDuration(cmp.Or(poll, "100ms"))
	switch {
	case err != nil:
	case c.account == "":
		err = errors.New("it has no account: add account= with the id or name of the account that sends; in a shell, put the URL in quotes")
	case c.poll < 10*time.Millisecond || c.poll > 10*time.Second:
		err = fmt.Errorf("poll is %q; it must be from 10ms to 10s", poll)
	case hasCreateApps && createApps != "true" && createApps != "false":
		err = fmt.Errorf("create_apps is %q; it must be true or false", createApps)
	default: // in a wrong URL, the host may be a user with the beginning of a password
		c.address = l.scheme + "://" + l.hosts + l.path
	}
	return c, err
}

// maxCredentialBytes bounds a file with a password, a token or certificates.
const maxCredentialBytes = 1 << 20

// readSecret returns the one line in the file that a parameter names.
func readSecret(parameter, file string) (string, error) {
	text, err := textfile.Read(file, maxCredentialBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", parameter, err)
	}
	secret := strings.TrimRight(string(text), "\r\n")
	if secret == "" || strings.ContainsAny(secret, "\r\n") {
		return "", fmt.Errorf("%s: %s must have one line", parameter, file)
	}
	return secret, nil
}
