package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	neturl "net/url"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/timezone"
	"github.com/harepost/harepost/transport"
)

// announce logs the server's addresses and version, and warns about risky settings.
func (srv *Server) announce() {
	b := version.Read()
	srv.log.Info("serving", "url", srv.URL(), "addresses", srv.addresses(), "version", b.Version, "revision", b.Revision,
		"dev", srv.cfg.Dev, "memory_limit_bytes", debug.SetMemoryLimit(-1))
	if url := srv.ConsoleURL(); url != "" {
		srv.log.Info("the web console is ready: sign in with an API key or the admin token", "console", url)
	}
	srv.announceZoneRules(timezone.Current())
	warnOfPlatform(srv.log, runtime.GOOS)
	srv.announceProxy(os.Getenv)
	srv.warnOfExposure()
	srv.warnOfSignUp()
	srv.warnOfSecretFiles()
	srv.warnOfEvents()
	srv.warnOfBackupFlags()
	if datadir.WasReplaced(srv.cfg.DataDir) {
		srv.log.Warn("a restore has set old data aside, which no erasure or retention reaches: delete it when you no longer need it",
			"folders", datadir.ReplacedPattern(srv.cfg.DataDir))
	}
}

// announceZoneRules logs the time zone rules, and why the machine's are not or not wholly used.
func (srv *Server) announceZoneRules(rules *timezone.Rules) {
	srv.log.Info("using time zone rules", "zone_rules", rules.Version, "origin", cmp.Or(rules.Path, rules.Origin))
	for _, problem := range rules.Problems {
		srv.log.Warn("some of the machine's time zone rules cannot be used", "error", problem)
	}
}

// addresses returns the addresses of the API listeners.
func (srv *Server) addresses() []string {
	var texts []string
	for _, ln := range srv.listeners.all() {
		texts = append(texts, ln.Addr().String())
	}
	return texts
}

// curl returns the start of a curl command that requests path from this machine. The server's
// certificate may be self-signed, so it is passed as the CA. If it does not cover the listen
// address, the command uses one of its DNS names with --resolve.
func (srv *Server) curl(path string) string {
	const curl = "curl -sS "
	if a := srv.listeners.address(); !a.IsValid() {
		return curl + "--unix-socket " + phrase.Word(srv.listeners.unix.Addr().String()) + " http://localhost" + path
	}
	if srv.listeners.cert == nil {
		return curl + srv.URL() + path
	}
	options := "--cacert " + phrase.Word(srv.cfg.TLSCert) + " "
	url, err := neturl.Parse(srv.URL())
	leaf := srv.listeners.cert.current.Load().Leaf
	if err == nil && leaf.VerifyHostname(url.Hostname()) != nil && len(leaf.DNSNames) > 0 {
		host := strings.Replace(leaf.DNSNames[0], "*", "harepost", 1)
		options += fmt.Sprintf("--resolve %s:%s:%s ", host, url.Port(), url.Hostname())
		url.Host = net.JoinHostPort(host, url.Port())
	}
	return curl + options + url.String() + path
}

// announceProxy logs the egress proxy, and warns of settings that do less than they seem to.
func (srv *Server) announceProxy(getenv func(string) string) {
	warnIfSet := func(message string, names ...string) {
		if i := slices.IndexFunc(names, func(name string) bool { return getenv(name) != "" }); i >= 0 {
			srv.log.Warn(message, "variable", names[i])
		}
	}
	if srv.cfg.egressProxy == nil {
		warnIfSet("deliveries connect directly and ignore proxy environment variables: set --egress-proxy to use a proxy",
			"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy")
		return
	}
	proxy := srv.cfg.egressProxy.String()
	srv.log.Info("deliveries go through the egress proxy", "proxy", proxy, "bypass", strings.Join(srv.cfg.EgressProxyBypass, ","))
	switch {
	case srv.cfg.EgressProxyDNS:
		srv.log.Warn("--egress-proxy-dns: the proxy resolves names, so the server cannot check target addresses: configure the proxy to refuse private ones")
	case strings.HasPrefix(proxy, "socks5h:"):
		srv.log.Warn("the server resolves and checks names itself, also with socks5h: add --egress-proxy-dns to leave that to the proxy")
	}
	if len(srv.cfg.EgressProxyBypass) == 0 {
		warnIfSet("deliveries ignore NO_PROXY: set --egress-proxy-bypass to reach hosts without the proxy", "NO_PROXY", "no_proxy")
	}
}

// warnOfExposure warns about unsafe network settings and faulty certificates.
func (srv *Server) warnOfExposure() {
	if a := srv.listeners.address(); a.IsValid() && !a.Addr().IsLoopback() && srv.listeners.cert == nil {
		srv.log.Warn("the API uses plain HTTP on a non-loopback address, so keys are sent unencrypted: set --tls-cert and --tls-key, or put a TLS proxy in front", "address", a.String())
	}
	if srv.listeners.cert != nil && time.Now().After(srv.listeners.cert.notAfter()) {
		srv.log.Warn("the TLS certificate has expired and clients will reject it: renew --tls-cert", "not_after", srv.listeners.cert.notAfter())
	}
	if srv.cfg.caWarning != "" {
		srv.log.Warn(srv.cfg.caWarning)
	}
	for _, prefix := range srv.cfg.egressAllow {
		if prefix.Bits() == 0 {
			srv.log.Warn("--egress-allow covers every address, so accounts can reach this network and the cloud's metadata service: list only the ranges you need", "prefix", prefix.String())
		}
	}
}

// warnOfEvents logs an error if the egress rules block --events-url. The server still starts,
// because deliveries do not depend on events.
func (srv *Server) warnOfEvents() {
	if srv.blocksEvents() {
		srv.log.Error("--events-url has a link-local address, or one of the server's own: operator events are in this log only", "host", srv.cfg.events.Target.Host)
	}
}

func (srv *Server) blocksEvents() bool {
	t := srv.cfg.events.Target
	return t != nil && srv.transport.CheckRequest(context.Background(), &transport.Request{Host: t.Host, Port: t.Port, OperatorURL: true}, 0) != nil
}

// warnOfSignUp warns if accounts cannot be created, or if a key is stored in plain text.
func (srv *Server) warnOfSignUp() {
	if srv.cfg.Dev {
		return
	}
	if !srv.cfg.OpenSignup && srv.cfg.AdminToken == "" {
		srv.log.Warn("sign-up is closed: to create accounts, start the server with --admin-token or --open-signup")
	}
	if _, err := os.Stat(filepath.Join(srv.cfg.DataDir, datadir.DevAccountFile)); err == nil {
		srv.log.Warn("this directory was used with --dev and stores an API key in plain text: revoke the key and delete the file", "file", datadir.DevAccountFile)
	}
}

// warnOfSecretFiles warns of quotes and the like in the files of secrets, which keep their bytes.
func (srv *Server) warnOfSecretFiles() {
	for _, s := range []struct{ flag, file, secret string }{
		{"--admin-token-file", srv.cfg.AdminTokenFile, srv.cfg.AdminToken},
		{"--join-token-file", srv.cfg.JoinTokenFile, srv.cfg.joinToken},
		{"--svix-jwt-secret-file", srv.cfg.SvixJWTSecretFile, srv.cfg.svix.JWTSecret},
	} {
		if _, warning, _ := (envvar.Rule{Kind: envvar.Token}).Read(s.secret); s.file != "" && warning != "" {
			srv.log.Warn(s.flag+" "+warning, "file", s.file)
		}
	}
}
