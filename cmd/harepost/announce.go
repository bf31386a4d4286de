package main

import (
	"errors"
	"fmt"
	"net"
	neturl "net/url"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/harepost/harepost/transport"
)

// announce logs the server's addresses and version, and warns about risky settings.
func (p *program) announce() {
	b := readBuildInfo()
	p.log.Info("serving", "url", p.url(), "addresses", p.addresses(), "version", b.Version, "revision", b.Revision,
		"dev", p.cfg.Dev, "memory_limit_bytes", debug.SetMemoryLimit(-1))
	warnOfPlatform(p.log, runtime.GOOS)
	p.announceProxy(os.Getenv)
	p.warnOfExposure()
	p.warnOfSignUp()
	p.warnOfEvents()
}

// addresses returns the addresses of the API listeners.
func (p *program) addresses() []string {
	var texts []string
	for _, ln := range p.listeners.all() {
		texts = append(texts, ln.Addr().String())
	}
	return texts
}

// curl returns the start of a curl command that requests path from this machine. The server's
// certificate may be self-signed, so it is passed as the CA. If it does not cover the listen
// address, the command uses one of its DNS names with --resolve.
func (p *program) curl(path string) string {
	const curl = "curl -sS "
	if a := p.listeners.address(); !a.IsValid() {
		return curl + "--unix-socket " + shellWord(p.listeners.unix.Addr().String()) + " http://localhost" + path
	}
	if p.listeners.cert == nil {
		return curl + p.url() + path
	}
	options := "--cacert " + shellWord(p.cfg.TLSCert) + " "
	url, err := neturl.Parse(p.url())
	leaf := p.listeners.cert.current.Load().Leaf
	if err == nil && leaf.VerifyHostname(url.Hostname()) != nil && len(leaf.DNSNames) > 0 {
		host := strings.Replace(leaf.DNSNames[0], "*", "harepost", 1)
		options += fmt.Sprintf("--resolve %s:%s:%s ", host, url.Port(), url.Hostname())
		url.Host = net.JoinHostPort(host, url.Port())
	}
	return curl + options + url.String() + path
}

// shellWord quotes s if a shell would split or expand it.
func shellWord(s string) string {
	odd := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("/._-:@%+=,", r)
	}
	if s != "" && !strings.ContainsFunc(s, odd) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// announceProxy logs the egress proxy, or warns that proxy environment variables are ignored.
func (p *program) announceProxy(getenv func(string) string) {
	if p.cfg.egressProxy != nil {
		p.log.Info("deliveries go through the egress proxy", "proxy", p.cfg.egressProxy.String())
		if p.cfg.EgressProxyDNS {
			p.log.Warn("--egress-proxy-dns: the proxy resolves names, so the server cannot check target addresses: configure the proxy to refuse private ones")
		}
		return
	}
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"} {
		if getenv(name) != "" {
			p.log.Warn("deliveries connect directly and ignore proxy environment variables: set --egress-proxy to use a proxy", "variable", name)
			return
		}
	}
}

// warnOfExposure warns about unsafe network settings.
func (p *program) warnOfExposure() {
	if a := p.listeners.address(); a.IsValid() && !a.Addr().IsLoopback() && p.listeners.cert == nil {
		p.log.Warn("the API uses plain HTTP on a non-loopback address, so keys are sent unencrypted: set --tls-cert and --tls-key, or put a TLS proxy in front", "address", a.String())
	}
	if p.listeners.cert != nil && time.Now().After(p.listeners.cert.notAfter()) {
		p.log.Warn("the TLS certificate has expired and clients will reject it: renew --tls-cert", "not_after", p.listeners.cert.notAfter())
	}
	for _, prefix := range p.cfg.egressAllow {
		if prefix.Bits() == 0 {
			p.log.Warn("--egress-allow covers every address, so accounts can reach this network and the cloud's metadata service: list only the ranges you need", "prefix", prefix.String())
		}
	}
}

// warnOfEvents logs an error if the egress rules block --events-url. The server still starts,
// because deliveries do not depend on events.
func (p *program) warnOfEvents() {
	t := p.cfg.events.Target
	if t == nil {
		return
	}
	_, err := p.transport.CheckKnown(t.Host, t.Port)
	if blocked, ok := errors.AsType[*transport.BlockedError](err); ok {
		p.log.Error("--events-url cannot be reached: operator events are in this log only", "host", t.Host, "reason", blocked.Reason())
	}
}

// warnOfSignUp warns if accounts cannot be created, or if credentials are weak.
func (p *program) warnOfSignUp() {
	if p.cfg.Dev {
		return
	}
	if !p.cfg.OpenSignup && p.cfg.AdminToken == "" {
		p.log.Warn("sign-up is closed: to create accounts, start the server with --admin-token or --open-signup")
	}
	if n := len(p.cfg.AdminToken); n > 0 && n < 16 {
		p.log.Warn("the admin token is shorter than 16 characters and may be guessed: use a longer one")
	}
	if _, err := os.Stat(filepath.Join(p.cfg.DataDir, devAccountFile)); err == nil {
		p.log.Warn("this directory was used with --dev and stores an API key in plain text: revoke the key and delete the file", "file", devAccountFile)
	}
}
