package targeturl

import (
	"errors"
	"net/netip"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/harepost/harepost/internal/pasted"
)

// ChallengeLabel precedes a domain in the name of the record that verifies it.
const ChallengeLabel = "_harepost-challenge."

// ParseDomain returns the canonical form of a domain that an account can verify.
//
// It rejects public suffixes, from both the ICANN and the private section of the list, because the
// names below them have different owners. Unlisted suffixes are accepted, so that private DNS zones
// work.
func ParseDomain(text string) (string, error) {
	switch text = pasted.Unquote(text); {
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
	if len(ChallengeLabel)+len(name) > MaxHostBytes {
		return "", errors.New("it is too long to have the challenge record below it")
	}
	return name, nil
}
