package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/internal/textfile"
	"github.com/harepost/harepost/transport"
)

// serveCmd is the serve command and its flags.
type serveCmd struct {
	Config string `name:"config" placeholder:"FILE" help:"File of \"flag = value\" lines. Flags and environment variables override it."`

	DataDir    string `name:"data-dir" required:"" placeholder:"DIR" help:"Directory for all data. Created if it does not exist."`
	Listen     string `name:"listen" default:"127.0.0.1:8080" help:"Address of the API. Serves plain HTTP unless --tls-cert is set. Leave empty to use only --unix-socket."`
	UnixSocket string `name:"unix-socket" placeholder:"PATH" type:"path" help:"Also serve the API on this Unix socket (plain HTTP, mode 0660)."`
	TLSCert    string `name:"tls-cert" placeholder:"FILE" type:"path" help:"PEM file with the certificate chain. Enables HTTPS (TLS 1.2 or later). Reloaded when it changes."`
	TLSKey     string `name:"tls-key" placeholder:"FILE" type:"path" help:"PEM file with the certificate's private key. Reloaded when it changes."`

	EncryptionKeyFile string `name:"encryption-key-file" placeholder:"FILE" type:"path" help:"File of master keys, active key first (see: harepost encryption-key). Encrypts payloads, headers, stored responses and signing secrets on disk."`

	Dev        bool   `name:"dev" help:"Development mode: allow loopback targets over http without verification, open sign-up, and print an API key."`
	DevPublic  bool   `name:"dev-public" help:"Allow --dev on a non-loopback address. Anyone who can reach the server can send."`
	AdminToken string `name:"admin-token" placeholder:"TOKEN" help:"Token for managing accounts and the cluster, and for backups of all data. Prefer the environment variable: other users can see command lines."`
	OpenSignup bool   `name:"open-signup" help:"Let anyone create accounts."`

	AdminTokenFile string `name:"admin-token-file" placeholder:"FILE" type:"path" help:"File that contains the admin token. Reloaded on SIGHUP."`

	TrustedAccounts bool `name:"trusted-accounts" help:"Trust new accounts: they may send to any allowed address, without verifying domains, and with credentials. Use only if all accounts are your own."`

	EgressAllow      []string `name:"egress-allow" sep:"," placeholder:"CIDR" help:"Private, loopback or otherwise blocked address ranges to allow as targets."`
	EgressCA         string   `name:"egress-ca" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for targets."`
	EgressProxy      string   `name:"egress-proxy" placeholder:"URL" help:"HTTP CONNECT proxy for deliveries, such as http://user:password@proxy.example.com:3128. Prefer the environment variable: other users can see command lines."`
	EgressProxyDNS   bool     `name:"egress-proxy-dns" help:"Let the proxy resolve target names. The server then cannot check their addresses, so the proxy must refuse private ones."`
	AllowHTTPTargets bool     `name:"allow-http-targets" help:"Allow http targets. By default, targets must use https, except loopback with --dev."`
	DNSRate          int      `name:"dns-lookups-per-second" default:"10000" help:"Maximum DNS lookups per second, each of two queries. Further lookups wait."`
	DNSResolver      string   `name:"dns-resolver" placeholder:"HOST:PORT" help:"DNS server for all lookups. Default: the servers in resolv.conf."`

	limitFlags  `embed:"" group:"Limits"`
	policyFlags `embed:"" group:"Deliveries"`
	logFlags    `embed:"" group:"Shutdown and logging"`
	eventFlags  `embed:"" group:"Operator events"`

	clusterFlags `embed:"" group:"Cluster"`
}

type limitFlags struct {
	RateLimit       int `name:"rate-limit" default:"0" help:"Maximum sends per minute for each account. 0 means no limit."`
	LaneConcurrency int `name:"lane-concurrency" default:"160" help:"Maximum concurrent attempts from one account to one destination. The actual limit adapts below this."`
	BreakerFailures int `name:"breaker-failures" default:"10" help:"Consecutive failures of different deliveries that open a destination's circuit breaker. 0 disables the breaker."`
	MaxInFlight     int `name:"max-in-flight" default:"4096" help:"Maximum concurrent attempts in total."`
	MaxSends        int `name:"max-concurrent-sends" default:"0" help:"Maximum sends and batches being accepted concurrently. Up to 16 times as many wait for a second at most, then get 503. 0 means 64 per CPU, at least 256."`
	MaxRequestBytes int `name:"max-request-bytes" default:"1048576" help:"Maximum size of a request body. Larger requests get 413."`
	MaxBatchBytes   int `name:"max-batch-bytes" default:"16777216" help:"Maximum size of a batch request, at least --max-request-bytes. Larger batches get 413."`
	MaxBatchSends   int `name:"max-batch-sends" default:"10000" help:"Maximum sends in a batch. Larger batches get 413."`

	MaxBodyBytes        int64 `name:"max-body-bytes-in-flight" default:"268435456" help:"Total memory for request bodies above 16 KiB. Further requests get 503 before they are read."`
	MaxAccountBodyBytes int64 `name:"max-account-body-bytes-in-flight" default:"67108864" help:"One account's share of --max-body-bytes-in-flight. One body of the maximum size always fits."`
	MinBodyRate         int   `name:"min-body-bytes-per-second" default:"262144" help:"Minimum upload rate for bodies above 16 KiB, with five seconds of grace. Slower requests get 408."`

	MaxResponseBytes      int64         `name:"max-response-bytes-in-flight" default:"67108864" help:"Total memory for responses above 16 KiB; one account may use a quarter. Further requests wait up to five seconds, then get 503."`
	MaxAddressConnections int           `name:"max-connections-per-address" default:"0" help:"Maximum API connections from one IPv4 address or IPv6 /64. 0 means no limit."`
	IdleTimeout           time.Duration `name:"idle-timeout" default:"75s" help:"How long an API connection stays open between requests. Set it above the idle timeout of a load balancer."`

	MaxConnections   int `name:"max-connections" default:"4096" help:"Maximum API connections. Further connections replace idle ones or get 503, except for /healthz, /readyz and /metrics."`
	MaxURLChars      int `name:"max-url-chars" default:"2048" help:"Maximum length of a target URL."`
	MaxHeaders       int `name:"max-headers" default:"64" help:"Maximum number of headers in a send."`
	MaxHeaderBytes   int `name:"max-header-bytes" default:"16384" help:"Maximum total size of a send's headers."`
	MaxMetadataBytes int `name:"max-metadata-bytes" default:"16384" help:"Maximum size of a send's metadata."`
	MaxKeyChars      int `name:"max-idempotency-key-chars" default:"255" help:"Maximum length of an idempotency key."`
	MaxLabels        int `name:"max-labels" default:"8" help:"Maximum number of labels on a send."`
	MaxLabelChars    int `name:"max-label-chars" default:"64" help:"Maximum length of a label."`
}

type policyFlags struct {
	IdempotencyWindow time.Duration `name:"idempotency-window" default:"24h" help:"How long a send with the same idempotency key, target, method and body counts as a duplicate."`
	RetentionFinished time.Duration `name:"retention-finished" default:"168h" help:"How long to keep delivered and canceled deliveries."`
	RetentionDead     time.Duration `name:"retention-dead" default:"720h" help:"How long to keep dead letters and rejected deliveries."`
	RetentionPayload  time.Duration `name:"retention-payload" default:"0s" help:"How long to keep the bodies of delivered and canceled deliveries. 0 keeps them as long as the deliveries."`
	MaxDataBytes      int64         `name:"max-data-bytes" default:"0" help:"Size limit of the data directory. Above it, the oldest finished deliveries are deleted early; if none remain, sends get 507 while deliveries continue. 0 means no limit."`
}

type logFlags struct {
	DrainDelay   time.Duration `name:"drain-delay" default:"0s" help:"On SIGTERM, how long to report not ready before refusing connections."`
	DrainTimeout time.Duration `name:"drain-timeout" default:"30s" help:"On SIGTERM, how long to wait for requests and attempts. Unfinished attempts are retried after the next start."`
	LogLevel     string        `name:"log-level" default:"info" enum:"debug,info,warn,error" help:"Minimum log level: debug, info, warn or error."`
	LogFormat    string        `name:"log-format" default:"auto" enum:"auto,text,json" help:"Log format: text, json, or auto (text on a terminal, otherwise JSON)."`
	Pprof        string        `name:"pprof" placeholder:"HOST:PORT" help:"Serve Go's profiler on this loopback address."`
}

// Help returns the text that kong shows below the usage line.
func (c *serveCmd) Help() string {
	return `To create accounts, start the server with --admin-token, --open-signup or --dev.

SIGTERM or SIGINT shuts the server down gracefully with status 0. A second signal exits immediately. No accepted send is lost either way.

SIGHUP reloads certificates, CAs, tokens and the events secret from their files. On a terminal it stops the server.

GOGC and GOMEMLIMIT work as in any Go program.`
	// go:DEL
	// go:DEL
	// go:DEL
	// go:DEL
	// go:DEL
	// go:DEL
}

// config holds the validated flags and the values parsed from them.
type config struct {
	serveCmd

	egressAllow []netip.Prefix
	rootCAs     *x509.CertPool   // nil: the system's CAs
	egressProxy *transport.Proxy // nil: connections are made directly
	certificate *certificate     // nil: plain HTTP
	keyring     *seal.Keyring    // nil: nothing is encrypted on disk
	logger      *slog.Logger
	events      engine.EventOptions
	joinToken   string
}

// config validates the flags and reads the files that they name. The server will log to logs.
func (c *serveCmd) config(logs io.Writer) (config, error) {
	cfg := config{serveCmd: *c}
	checks := []func() error{
		c.checkListen,
		c.checkNumbers,
		c.checkResolver,
		func() (err error) { cfg.egressAllow, err = parsePrefixes(c.EgressAllow); return err },
		func() (err error) { cfg.egressProxy, err = c.egressProxy(); return err },
		func() (err error) { cfg.events, err = c.eventOptions(); return err },
		func() (err error) { cfg.AdminToken, err = readAdminToken(c.AdminToken, c.AdminTokenFile); return err },
		c.checkCluster,
		func() (err error) { cfg.joinToken, err = c.joinToken(); return err },
		func() (err error) { cfg.rootCAs, err = readCAs("--egress-ca", c.EgressCA); return err },
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return config{}, exitWith(exitUsage, err)
		}
	}
	if c.Dev {
		cfg.egressAllow = append(cfg.egressAllow, loopbackPrefixes()...)
	}
	if c.EncryptionKeyFile != "" {
		var err error
		if cfg.keyring, err = seal.OpenKeyring(c.EncryptionKeyFile); err != nil {
			return config{}, exitWith(exitUsage, fmt.Errorf("--encryption-key-file: %w", err))
		}
	}
	cfg.logger = newLogger(logs, c.LogLevel, c.LogFormat)
	if c.TLSCert != "" {
		var err error
		if cfg.certificate, err = openCertificate(c.TLSCert, c.TLSKey, cfg.logger); err != nil {
			return config{}, exitWith(exitUsage, err)
		}
	}
	return cfg, nil
}

func loopbackPrefixes() []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
}

func (c *serveCmd) checkListen() error {
	switch {
	case c.Listen == "" && c.UnixSocket == "":
		return errors.New("the API needs an address: set --listen or --unix-socket")
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("--tls-cert and --tls-key must be used together")
	case c.TLSCert != "" && c.Listen == "":
		return errors.New("--tls-cert requires --listen: a Unix socket is plain HTTP")
	}
	loopback := true
	if c.Listen != "" {
		var err error
		if loopback, err = isLoopback("--listen", c.Listen); err != nil {
			return err
		}
	}
	switch {
	case c.Dev && !loopback && !c.DevPublic:
		return fmt.Errorf("--dev lets anyone send, and %s is reachable from other machines: listen on 127.0.0.1, or add --dev-public to allow this", c.Listen)
	case c.DevPublic && !c.Dev:
		return errors.New("--dev-public requires --dev")
	case c.TrustedAccounts && (c.OpenSignup || c.DevPublic):
		return errors.New("--trusted-accounts would let everyone who signs up send to your own network: leave out --open-signup and --dev-public")
	case c.Dev && c.OpenSignup:
		return errors.New("--dev already includes --open-signup: remove one of them")
	}
	if c.Pprof == "" {
		return nil
	}
	loopback, err := isLoopback("--pprof", c.Pprof)
	if err == nil && !loopback {
		err = fmt.Errorf("--pprof %s is not loopback, and profiles can expose keys: use 127.0.0.1", c.Pprof)
	}
	return err
}

// minDataBytes is the smallest --max-data-bytes.
const minDataBytes = 64 << 20

// Hard limits of the storage format. A batch is one log entry, which is limited to 32 MiB. A record
// holds 256 labels and 1,024 headers, one of which the server may add.
const (
	maxBodyBytes  = 16 << 20
	maxBatchSends = 50_000
	maxLabels     = 256
	maxHeaders    = 1000
)

// breakerFailures converts the flag for the engine, where 0 means the default and -1 disabled.
func (c *serveCmd) breakerFailures() int {
	if c.BreakerFailures == 0 {
		return -1
	}
	return c.BreakerFailures
}

func (c *serveCmd) checkNumbers() error {
	positive := []struct {
		flag  string
		value int
	}{
		{"lane-concurrency", c.LaneConcurrency}, {"max-in-flight", c.MaxInFlight},
		{"dns-lookups-per-second", c.DNSRate},
		{"max-request-bytes", c.MaxRequestBytes}, {"max-connections", c.MaxConnections},
		{"max-url-chars", c.MaxURLChars}, {"max-headers", c.MaxHeaders},
		{"max-header-bytes", c.MaxHeaderBytes}, {"max-metadata-bytes", c.MaxMetadataBytes},
		{"max-idempotency-key-chars", c.MaxKeyChars}, {"max-batch-bytes", c.MaxBatchBytes},
		{"max-batch-sends", c.MaxBatchSends}, {"max-labels", c.MaxLabels}, {"max-label-chars", c.MaxLabelChars},
		{"min-body-bytes-per-second", c.MinBodyRate},
	}
	for _, p := range positive {
		if p.value <= 0 {
			return fmt.Errorf("--%s must be above 0, not %d", p.flag, p.value)
		}
	}
	bounded := []struct {
		flag         string
		value, limit int
	}{
		{"max-request-bytes", c.MaxRequestBytes, maxBodyBytes}, {"max-batch-bytes", c.MaxBatchBytes, maxBodyBytes},
		{"max-batch-sends", c.MaxBatchSends, maxBatchSends}, {"max-labels", c.MaxLabels, maxLabels},
		{"max-headers", c.MaxHeaders, maxHeaders},
	}
	for _, b := range bounded {
		if b.value > b.limit {
			return fmt.Errorf("--%s must be at most %d (a limit of the storage format), not %d", b.flag, b.limit, b.value)
		}
	}
	if largest := c.largestBody(); c.MaxBodyBytes < largest || c.MaxAccountBodyBytes <= 0 {
		return fmt.Errorf("--max-body-bytes-in-flight %d and --max-account-body-bytes-in-flight %d must be above 0, and the first must be at least %d to fit the largest request",
			c.MaxBodyBytes, c.MaxAccountBodyBytes, largest)
	}
	durations := []struct {
		flag       string
		value, min time.Duration
	}{
		{"idempotency-window", c.IdempotencyWindow, time.Second},
		{"retention-finished", c.RetentionFinished, time.Second},
		{"retention-dead", c.RetentionDead, time.Second},
		{"idle-timeout", c.IdleTimeout, time.Second},
		{"drain-delay", c.DrainDelay, 0},
		{"drain-timeout", c.DrainTimeout, 100 * time.Millisecond},
	}
	for _, d := range durations {
		if d.value < d.min {
			return fmt.Errorf("--%s must be at least %s, not %s", d.flag, d.min, d.value)
		}
	}
	switch {
	case c.MaxResponseBytes <= 0:
		return fmt.Errorf("--max-response-bytes-in-flight must be above 0, not %d", c.MaxResponseBytes)
	case c.MaxAddressConnections < 0:
		return fmt.Errorf("--max-connections-per-address must not be negative (0 is no limit), not %d", c.MaxAddressConnections)
	case c.RetentionPayload < 0:
		return fmt.Errorf("--retention-payload must not be negative (0 is as long as the delivery), not %s", c.RetentionPayload)
	case c.MaxDataBytes != 0 && c.MaxDataBytes < minDataBytes:
		return fmt.Errorf("--max-data-bytes must be 0 (no limit) or at least %d (the log needs that much), not %d", minDataBytes, c.MaxDataBytes)
	}
	if c.MaxSends < 0 {
		return fmt.Errorf("--max-concurrent-sends must not be negative (0 selects the default), not %d", c.MaxSends)
	}
	if c.RateLimit < 0 {
		return fmt.Errorf("--rate-limit must not be negative (0 is no limit), not %d", c.RateLimit)
	}
	if c.BreakerFailures < 0 {
		return fmt.Errorf("--breaker-failures must not be negative (0 is never), not %d", c.BreakerFailures)
	}
	if c.LaneConcurrency > c.MaxInFlight {
		return fmt.Errorf("--lane-concurrency %d must not exceed --max-in-flight %d", c.LaneConcurrency, c.MaxInFlight)
	}
	return nil
}

// largestBody returns the maximum body size of any request.
func (c *serveCmd) largestBody() int64 { return int64(max(c.MaxBatchBytes, c.MaxRequestBytes)) }

func (c *serveCmd) checkResolver() error {
	if c.DNSResolver == "" {
		return nil
	}
	host, _, err := splitAddress("--dns-resolver", c.DNSResolver)
	if err != nil {
		return err
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("--dns-resolver %s: the host must be an IP address", c.DNSResolver)
	}
	return nil
}

// egressProxy parses --egress-proxy; nil without it.
func (c *serveCmd) egressProxy() (*transport.Proxy, error) {
	if c.EgressProxy == "" {
		if c.EgressProxyDNS {
			return nil, errors.New("--egress-proxy-dns requires --egress-proxy")
		}
		return nil, nil
	}
	p, err := transport.ParseProxy(c.EgressProxy)
	if err != nil {
		return nil, fmt.Errorf("--egress-proxy %w", err)
	}
	return p, nil
}

// splitAddress splits HOST:PORT and validates the port. Errors name the flag.
func splitAddress(flag, address string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(address)
	if err != nil {
		return "", "", fmt.Errorf("%s %q is not HOST:PORT (as in 127.0.0.1:8080 or [::1]:8080)", flag, address)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", "", fmt.Errorf("%s %q: the port must be a number from 0 to 65535", flag, address)
	}
	return host, port, nil
}

// isLoopback reports whether address is reachable only from this machine. The only name that
// qualifies is localhost, because other names may resolve differently later.
func isLoopback(flag, address string) (bool, error) {
	host, _, err := splitAddress(flag, address)
	if err != nil {
		return false, err
	}
	if host == "localhost" {
		return true, nil
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback(), nil
}

// privateNames returns the blocked host name suffixes, or nil for the default list. If private
// networks are allowed, their names are accepted too and only the resolved address is checked.
func (c *config) privateNames() []string {
	for _, p := range c.egressAllow {
		if !p.Addr().IsLoopback() {
			return []string{"localhost"}
		}
	}
	return nil
}

// parsePrefixes parses --egress-allow, which takes CIDR ranges and single addresses. A range with
// host bits set is rejected as a likely typo.
func parsePrefixes(texts []string) ([]netip.Prefix, error) {
	var prefixes []netip.Prefix
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
			prefixes = append(prefixes, netip.PrefixFrom(ip, ip.BitLen()))
			continue
		}
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("--egress-allow %q is not a CIDR range like 10.1.0.0/16", text)
		}
		if prefix != prefix.Masked() {
			return nil, fmt.Errorf("--egress-allow %s has bits set beyond /%d: did you mean %s?", text, prefix.Bits(), prefix.Masked())
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes, nil
}

// maxCABytes bounds a file of certificate authorities.
const maxCABytes = 16 << 20

// readCAs returns the system's CAs plus those in a PEM file. If file is empty it returns nil, which
// selects the system's CAs.
func readCAs(flag, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := textfile.ReadPEM(file, maxCABytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("%s: read the system's certificates: %w", flag, err)
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: %s contains no certificate in PEM format", flag, file)
	}
	return pool, nil
}

// newLogger returns a logger for --log-level and --log-format.
func newLogger(w io.Writer, level, format string) *slog.Logger {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		panic("harepost: log level " + level + " passed kong's enum") // the enum tag and slog disagree
	}
	options := &slog.HandlerOptions{Level: l, ReplaceAttr: durationsWithUnits}
	if format == "text" || format == "auto" && isTerminal(w) {
		return slog.New(slog.NewTextHandler(w, options))
	}
	return slog.New(slog.NewJSONHandler(w, options))
}

// durationsWithUnits keeps the JSON handler from writing bare nanoseconds.
func durationsWithUnits(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}

// Run serves until it is interrupted or the storage fails.
func (c *serveCmd) Run(sh *shell) error {
	reloads := sh.reloadRequests()
	cfg, err := c.config(sh.err)
	if err != nil {
		return err
	}
	p, err := openProgram(sh.ctx, cfg)
	if errors.Is(err, context.Canceled) && sh.ctx.Err() != nil {
		cfg.logger.Info("stopped by a signal while waiting for other nodes")
		return nil
	}
	if err != nil {
		return err
	}
	if c.Dev && !c.clustered() {
		err = p.showDevAccount(sh)
	}
	if err == nil {
		stopReloading := p.reloadOn(reloads)
		err = p.run(sh.ctx)
		stopReloading()
	}
	if statusOf(err) == exitStorageFailed {
		return err // skip Close, which would write to the failed storage
	}
	if err = errors.Join(err, p.close()); err != nil {
		return err
	}
	p.log.Info("closed, everything accepted is on disk")
	return nil
}
