package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func refusingOrigin() string { return "https://" + cmdtest.RefusingAddr().String() }

// failingWrites returns the URL of a proxy for a server. While fail is set, it responds with 503 to
// the writes of OAuth clients and certificates.
func failingWrites(t *testing.T, server string, fail *atomic.Bool) string {
	address, err := url.Parse(server)
	must.NoError(t, err)
	forward, connections := httputil.NewSingleHostReverseProxy(address), &http.Transport{}
	forward.Transport = connections
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fail.Load() && r.Method == http.MethodPut && (strings.HasSuffix(r.URL.Path, "/oauth") || strings.HasSuffix(r.URL.Path, "/mtls")) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { proxy.Close(); connections.CloseIdleConnections() })
	return proxy.URL
}

func TestSvixImportEnablesAnEndpointOnlyWithItsSettings(t *testing.T) {
	t.Parallel()
	authority, id := cmdtest.NewAuthority(t), mockID("ep", 0)
	cert, key, _ := authority.Pair()
	var clientID, ca atomic.Value
	clientID.Store("shop")
	ca.Store(authority.PEM)
	source := startMockSvix(t, 1, func(w http.ResponseWriter, r *http.Request) bool {
		return cloudRoutes(map[string]string{
			"0/endpoint":      fmt.Sprintf(`{"data":[{"id":%q,"url":"%s/hook","metadata":{"a":"b"}}],"done":true}`, id, refusingOrigin()),
			"/transformation": fmt.Sprintf(`{"enabled":true,"code":%q,"variables":{"GREETING":"hello"}}`, testScript),
			"/oauth-config": fmt.Sprintf(`{"enabled":true,"config":{"grantType":"clientCredentials","authMethod":"clientSecretPost","clientId":%q,`+
				`"tokenUrl":"%s/token","scopes":["a"],"extraParams":{"audience":"erp"}}}`, clientID.Load(), refusingOrigin()),
			"/mtls-config": `{"enabled":true,"config":{}}`,
			"/ca":          fmt.Sprintf(`{"cert":%q}`, ca.Load()),
		})(w, r)
	})
	server, u := startDevUser(t)
	var fail atomic.Bool
	r := importRun{u, []string{"import", "svix", "--url", source, "--token", "token", "--retries", "0", "--to-url", failingWrites(t, server.URL, &fail)}}
	secrets := func(identity string) string {
		return windowsFile(t, fmt.Sprintf(`{%q:{"oauth":{"clientSecret":"hunter2"},"mtls":{"identity":%q}}}`, id, identity))
	}
	whole := secrets(string(key) + string(cert))

	fail.Store(true)
	r.check(exitTemporary, "{0 0 0}", "--secrets", whole)
	r.prints("disabled|transformation", exitOK, "endpoints", "get", id)
	fail.Store(false)
	r.prints("oauth.clientSecret|--client-id shop --auth-method client_secret_post|mtls.identity|--ca FILE", exitFailed, r.with()...)
	r.check(exitFailed, "{0 1 0} mtls disabled", "--secrets", secrets(string(cert))) // refused for the missing key
	r.prints("disabled|transformation, oauth", exitOK, "endpoints", "get", id)

	r.run(exitOK, "endpoints", "update", id, "--description", "mine")
	r.run(exitOK, "endpoints", "transformation", "set", id, "--code", "function handler(w) { return w }", "--variables", `{"MINE":"1"}`)
	r.check(exitOK, "{1 0 0}", "--secrets", whole)
	r.prints("enabled|transformation, oauth, mtls|mine|a=b", exitOK, "endpoints", "get", id)
	r.omits("harepost-import", "endpoints", "get", id)
	r.prints("MINE", exitOK, "endpoints", "transformation", "show", id)
	r.prints("client_secret_post|audience=erp", exitOK, "endpoints", "oauth", "show", id)
	r.prints(fmt.Sprintf("certificate|%x", sha256.Sum256(authority.Cert.Raw)), exitOK, "endpoints", "mtls", "show", id)

	r.run(exitOK, "endpoints", "disable", id)
	r.check(exitOK, "{0 1 0}", "--secrets", whole)
	r.prints("disabled", exitOK, "endpoints", "get", id)

	// Without the secrets, --overwrite replaces only what it can read.
	clientID.Store("store")
	r.check(exitFailed, "{1 0 0} not_replaced", "--overwrite")
	ca.Store(cmdtest.NewAuthority(t).PEM)
	r.check(exitFailed, "{1 0 0} not_replaced not_replaced", "--overwrite")
	r.prints("enabled|transformation, oauth, mtls", exitOK, "endpoints", "get", id)
	r.prints("GREETING|a customer", exitOK, "endpoints", "transformation", "show", id)
	r.check(exitOK, "{1 0 0}", "--overwrite", "--secrets", whole)
	r.prints("store", exitOK, "endpoints", "oauth", "show", id)
}

func TestSvixImportDisablesAnEndpointOnlyForAScriptThatRuns(t *testing.T) {
	t.Parallel()
	r := newImportRun(t, startMockSvix(t, 3, cloudRoutes(map[string]string{
		"0/transformation": `{"enabled":true,"code":"function handler( {"}`,
		"1/transformation": `{"enabled":false,"code":"function handler( {"}`,
		"2/transformation": `{"enabled":false,"code":"function handler(w) { return w }"}`,
	})), "token")
	r.check(exitFailed, "{3 0 0} transformation disabled transformation")
	for i, status := range []string{"disabled", "enabled", "enabled"} {
		r.prints(status, exitOK, "endpoints", "get", mockID("ep", i))
	}
	r.prints("disabled|return w", exitOK, "endpoints", "transformation", "show", mockID("ep", 2))
	r.check(exitFailed, "{0 3 0} transformation disabled")

	// By enabling the copy, the user accepts it.
	r.run(exitOK, "endpoints", "enable", mockID("ep", 0))
	r.check(exitOK, "{0 3 0}")
	r.omits("harepost-import", "endpoints", "get", mockID("ep", 0))
}

func TestSvixImportCopiesTheSettingsOfAnotherHarepost(t *testing.T) {
	t.Parallel()
	s, source := startDevUser(t)
	ca, secret := string(cmdtest.NewAuthority(t).PEM), windowsFile(t, "hunter2")
	source.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	id, _, _ := strings.Cut(source.output("endpoints", "create", "shop", refusingOrigin()), " ")
	settings := map[string][]string{
		"filter":           {"--literal", "--filter", `{"data":{"id":9007199254740993,"a.b":"<"}}`},
		"order":            {"--on-failure", "skip"},
		"oauth":            {"--token-url", refusingOrigin() + "/token", "--client-id", "shop", "--refresh-token", secret, "-H", "X-Key: 1", "--origin", refusingOrigin() + ",https://erp.example"},
		"mtls":             {"--ca", windowsFile(t, ca)},
		"signature-secret": {"--secret", secret},
	}
	for name, flags := range settings {
		source.run(exitOK, append([]string{"endpoints", name, "set", id}, flags...)...)
	}
	r := newImportRun(t, s.URL, s.devKey())
	source.run(exitOK, "signature-format", "set", "--preset", "stripe")
	r.check(exitFailed, "{1 0 0} signature_format oauth signature_secret disabled")
	r.run(exitOK, "signature-format", "set", "--preset", "stripe")
	r.prints("oauth.refreshToken and oauth.extraHeaders.X-Key|signatureSecret", exitFailed, r.with()...)
	r.check(exitOK, "{1 0 0}", "--secrets", windowsFile(t, fmt.Sprintf(
		`{%q:{"oauth":{"refreshToken":"r","extraHeaders":{"x-key":"1"}},"signatureSecret":"s"}}`, id)))
	r.prints("enabled", exitOK, "endpoints", "get", id)
	for name := range settings {
		if got, want := r.output("endpoints", name, "show", id, "--json"), source.output("endpoints", name, "show", id, "--json"); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
	source.run(exitOK, "endpoints", "oauth", "remove", id, "--yes")
	r.check(exitFailed, "{1 0 0} not_in_source", "--overwrite")
	r.prints("oauth  enabled", exitOK, "endpoints", "oauth", "show", id)
}

func TestSvixImportCopiesClientsWithoutASecret(t *testing.T) {
	t.Parallel()
	s, source := startDevUser(t)
	identity := cmdtest.NewAuthority(t).Identity("shop", time.Now().AddDate(1, 0, 0))
	key, _, _ := strings.Cut(identity, "-----BEGIN CERTIFICATE")
	file, origin := windowsFile(t, identity), refusingOrigin()
	source.run(exitOK, "apps", "create", "Shop", "--uid", "shop")
	var ids []any
	for _, flags := range [][]string{{"--auth-method", "tls_client_auth"}, {"--jwt-key", file, "--jwt-audience", "issuer", "--jwt-key-id", "k1"}} {
		id, _, _ := strings.Cut(source.output("endpoints", "create", "shop", origin), " ")
		source.run(exitOK, "endpoints", "mtls", "set", id, "--cert", file)
		source.run(exitOK, append([]string{"endpoints", "oauth", "set", id, "--token-url", origin + "/token", "--client-id", "shop"}, flags...)...)
		ids = append(ids, id)
	}
	r := newImportRun(t, s.URL, s.devKey())
	r.prints("--auth-method tls_client_auth|--jwt-algorithm ES256 --jwt-audience issuer --jwt-x5t ", exitFailed, r.with()...)
	r.run(exitOK, r.with("--secrets", windowsFile(t, fmt.Sprintf(
		`{%[1]q:{"mtls":{"identity":%[3]q}},%[2]q:{"mtls":{"identity":%[3]q},"oauth":{"jwtParams":{"secretBase64":%[4]q}}}}`, ids[0], ids[1], identity, key)))...)
	for _, id := range ids {
		show := []string{"endpoints", "oauth", "show", fmt.Sprint(id), "--json"}
		if got, want := r.output(show...), source.output(show...); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}
