package server

import (
	"io"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestSecretThatCanBeGuessedIsRefused(t *testing.T) {
	load := func(args ...string) error {
		_, err := mustParseServe(t, append(args, "--data-dir=data", "--node-id=n1", "--cluster-addr=127.0.0.1:7401")...).Load(io.Discard)
		return err
	}
	for _, flag := range []string{"--admin-token", "--join-token", "--svix-jwt-secret"} {
		for secret, want := range map[string]string{
			"changeme":                   "shorter than 16",
			"fifteen-letters":            "shorter than 16",
			"äöüäöüäöü":                  "shorter than 16",
			"$(openssl rand -hex 24)":    "not expanded",
			`"$(openssl rand -hex 24)"`:  "not expanded",
			"`openssl rand -hex 24`":     "not expanded",
			"${HAREPOST_ADMIN_TOKEN}":    "not expanded",
			"prod-${THE_TOKEN:-default}": "not expanded",
			"$HAREPOST_ADMIN_TOKEN":      "not expanded",
			"%HAREPOST_ADMIN_TOKEN%":     "not expanded",
			"sixteen-letters!":           "",
			"k9.$AB3-xQ7pLm2vZ":          "",
			"Zr4${a}8Tq1Ww0-Yy6Uu5Ii":    "",
		} {
			for _, err := range []error{load(flag, secret), load(flag+"-file", cmdtest.TempFile(t, secret+"\n"))} {
				if want == "" {
					must.NoError(t, err)
				} else if exit.StatusOf(err) != exit.Usage || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), flag) {
					t.Errorf("%s %s: %v; want status 2 and %q", flag, secret, err, want)
				}
			}
		}
	}
	for _, secret := range []string{"changeme", "$(openssl rand -base64 32)", "whsec_${EVENTS_SECRET_OF_PRODUCTION_SERVER}"} {
		err := load("--events-url=https://ops.example.com/", "--events-secret-file", cmdtest.TempFile(t, secret))
		must.Equal(t, "the status for the events secret "+secret, exit.StatusOf(err), exit.Usage)
	}
}

func TestOnlyAPrivateDevServerTakesAShortToken(t *testing.T) {
	for flags, want := range map[string]bool{"--dev": true, "--dev --dev-public": false} {
		_, err := mustParseServe(t, strings.Fields("--data-dir=data --admin-token=dev "+flags)...).Load(io.Discard)
		must.Equal(t, "accepted with "+flags, err == nil, want)
	}
}

func TestRefusalOfAJWTSecretNamesTheTokensToReplace(t *testing.T) {
	for flag, want := range map[string]bool{"--svix-jwt-secret": true, "--admin-token": false} {
		_, err := mustParseServe(t, "--data-dir=data", flag, "changeme").Load(io.Discard)
		if err == nil || strings.Contains(err.Error(), "harepost svix token") != want {
			t.Errorf("%s: %v", flag, err)
		}
	}
}
