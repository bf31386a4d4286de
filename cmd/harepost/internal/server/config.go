package server

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/internal/descriptors"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/publicurl"
	"github.com/harepost/harepost/transport"
	"github.com/harepost/harepost/transport/cafile"
)

// Config holds the validated flags and the values parsed from them.
type Config struct {
	Cmd

	// Now is the engine's clock. It is nil, which means time.Now, except in tests.
	Now func() time.Time

	// Elapsed is the engine's monotonic clock. It is nil except in tests.
	Elapsed func() time.Duration

	// Program is the binary whose processes run scripts and check backups. It is this one, except in tests.
	Program string

	// FS is the engine's disk. It is nil, which means the real one as it is, except in tests and demos.
	FS vfs.FS

	egressAllow []netip.Prefix
	rootCAs     *x509.CertPool   // nil: the system's CAs
	caWarning   string           // about damaged certificates among them
	egressProxy *transport.Proxy // nil: connections are made directly
	certificate *certificate     // nil: plain HTTP
	keyring     *seal.Keyring    // nil: nothing is encrypted on disk
	logger      *slog.Logger
	events      engine.EventOptions
	joinToken   string
	svix        api.SvixOptions
	console     api.ConsoleOptions
	public      publicurl.URL
	fanOut      engine.FanOutOptions
	portalAllow []netip.Prefix
	backups     backups.Options // without a target if they are off

	// Set by fitDescriptors.
	fileLimit  int
	fullDemand descriptors.Demand // what the server would use without that limit
}

// Load validates the flags and reads the files that they name. The server will log to logs.
func (c *Cmd) Load(logs io.Writer) (Config, error) {
	cfg, mistakes := c.load(logs)
	if len(mistakes) > 0 {
		return Config{}, exit.With(exit.Usage, mistakes[0])
	}
	return cfg, nil
}

// load is Load, but continues after a mistake.
func (c *Cmd) load(logs io.Writer) (cfg Config, mistakes []error) {
	cfg = Config{Cmd: *c, logger: newLogger(logs, c.LogLevel, c.LogFormat)}
	mistakes = slices.Concat(c.fileMistakes, []error{c.checkListen(), c.checkPorts()}, c.checkNumbers())
	checks := []func() error{
		c.checkResolver,
		func() (err error) { cfg.egressAllow, err = parsePrefixes("--egress-allow", c.EgressAllow); return err },
		func() (err error) {
			cfg.portalAllow, err = parsePrefixes("--portal-egress-allow", c.PortalEgressAllow)
			return err
		},
		func() (err error) { cfg.svix, err = c.svixOptions(); return err },
		func() error { return c.checkJWTSecret(cfg.svix.JWTSecret) },
		func() (err error) { cfg.public, err = c.publicURL(); return err },
		func() (err error) { cfg.console, err = c.consoleOptions(); return err },
		func() (err error) { cfg.fanOut, err = c.fanOutOptions(); return err },
		func() (err error) { cfg.egressProxy, err = c.egressProxy(); return err },
		func() (err error) { cfg.events, err = c.eventOptions(); return err },
		func() (err error) {
			cfg.AdminToken, err = flagvalue.ReadAdminToken(c.AdminToken, c.AdminTokenFile)
			return cmp.Or(err, c.checkSecret("--admin-token", cfg.AdminToken))
		},
		func() (err error) { cfg.backups, err = c.backupOptions(); return err },
		c.checkCluster,
		func() (err error) { cfg.joinToken, err = c.joinToken(); return err },
		func() error { return c.checkSecret("--join-token", cfg.joinToken) },
		func() (err error) {
			cfg.rootCAs, cfg.caWarning, err = cafile.Read("--egress-ca", c.EgressCA)
			return err
		},
		cfg.openKeyring,
		cfg.openCertificate,
	}
	for _, check := range checks {
		mistakes = append(mistakes, check())
	}
	if os.Getenv(osfile.EmptyDiskVariable) == "true" {
		cfg.FS = osfile.AsIfEmpty(osfile.FS)
	}
	if c.Dev {
		cfg.egressAllow = append(cfg.egressAllow, loopbackPrefixes()...)
	}
	if c.Dev && len(cfg.portalAllow) == 0 {
		cfg.portalAllow = loopbackPrefixes()
	}
	return cfg, slices.DeleteFunc(mistakes, func(err error) bool { return err == nil })
}

func (c *Config) openKeyring() (err error) {
	if c.EncryptionKeyFile == "" {
		return nil
	}
	if c.keyring, err = seal.OpenKeyring(c.EncryptionKeyFile); err != nil {
		return fmt.Errorf("--encryption-key-file: %w", err)
	}
	return nil
}

func (c *Config) openCertificate() (err error) {
	if c.TLSCert != "" && c.TLSKey != "" {
		c.certificate, err = openCertificate(c.TLSCert, c.TLSKey, c.logger)
	}
	return err
}

// sources returns the URLs of --source.
func (c *Cmd) sources() []string { return strings.Fields(strings.Join(c.Sources, " ")) }

func loopbackPrefixes() []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
}

// maxSocketPathBytes leaves space for the zero that ends the path.
const maxSocketPathBytes = len(syscall.RawSockaddrUnix{}.Path) - 1

// checkPorts rejects two listeners with the same address. Port 0 picks a free port for each.
func (c *Cmd) checkPorts() error {
	flags := []string{"--listen", "--inbox-listen", "--pprof", "--cluster-addr"}
	addresses := []string{c.Listen, c.InboxListen, c.Pprof, c.ClusterAddr}
	for i, address := range addresses {
		if first := slices.Index(addresses, address); first < i && address != "" && !strings.HasSuffix(address, ":0") {
			return fmt.Errorf("%s and %s both have the address %s: give each its own port", flags[first], flags[i], address)
		}
	}
	return nil
}

func (c *Cmd) checkListen() error {
	switch {
	case c.Listen == "" && c.UnixSocket == "":
		return errors.New("the API needs an address: set --listen or --unix-socket")
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("--tls-cert and --tls-key must be used together")
	case len(c.UnixSocket) > maxSocketPathBytes:
		return fmt.Errorf("--unix-socket: a socket path is limited to %d bytes, and this one has %d", maxSocketPathBytes, len(c.UnixSocket))
	case c.TLSCert != "" && c.Listen == "":
		return errors.New("--tls-cert requires --listen: a Unix socket is plain HTTP")
	}
	loopback := true
	if c.Listen != "" {
		var err error
		if loopback, err = flagvalue.IsLoopback("--listen", c.Listen); err != nil {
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
	loopback, err := flagvalue.IsLoopback("--pprof", c.Pprof)
	if err == nil && !loopback {
		err = fmt.Errorf("--pprof %s is not loopback, and profiles can expose keys: use 127.0.0.1", c.Pprof)
	}
	return err
}

// Hard limits of the storage format. A batch is one log entry, which is limited to 32 MiB. A record
// holds 256 labels and 1,024 headers, one of which the server may add.
const (
	maxBodyBytes  = 16 << 20
	maxBatchSends = 50_000
	maxLabels     = 256
	maxHeaders    = 1000
)

// breakerFailures converts the flag for the engine, where 0 means the default and -1 disabled.
func (c *Cmd) breakerFailures() int {
	if c.BreakerFailures == 0 {
		return -1
	}
	return c.BreakerFailures
}

func (c *Cmd) checkNumbers() (mistakes []error) {
	refuseIf := func(isWrong bool, format string, args ...any) {
		if isWrong {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	positive := []struct {
		flag  string
		value int
	}{
		{"destination-concurrency", c.LaneConcurrency}, {"max-in-flight", c.MaxInFlight},
		{"dns-lookups-per-second", c.DNSRate},
		{"max-request-bytes", c.MaxRequestBytes}, {"max-connections", c.MaxConnections},
		{"max-url-chars", c.MaxURLChars}, {"max-headers", c.MaxHeaders},
		{"max-header-bytes", c.MaxHeaderBytes}, {"max-metadata-bytes", c.MaxMetadataBytes},
		{"max-idempotency-key-chars", c.MaxKeyChars}, {"max-batch-bytes", c.MaxBatchBytes},
		{"max-batch-sends", c.MaxBatchSends}, {"max-labels", c.MaxLabels}, {"max-label-chars", c.MaxLabelChars},
		{"min-body-bytes-per-second", c.MinBodyRate},
	}
	for _, p := range positive {
		refuseIf(p.value <= 0, "--%s must be above 0, not %d", p.flag, p.value)
	}
	mistakes = append(mistakes, c.checkInboxes())
	refuseIf(c.MaxPayloadBytes <= 0, "--max-payload-bytes-in-flight must be above 0, not %d", c.MaxPayloadBytes)
	bounded := []struct {
		flag         string
		value, limit int
	}{
		{"max-request-bytes", c.MaxRequestBytes, maxBodyBytes}, {"max-batch-bytes", c.MaxBatchBytes, maxBodyBytes},
		{"max-batch-sends", c.MaxBatchSends, maxBatchSends}, {"max-labels", c.MaxLabels, maxLabels},
		{"max-headers", c.MaxHeaders, maxHeaders},
	}
	for _, b := range bounded {
		refuseIf(b.value > b.limit, "--%s must be at most %d (a limit of the storage format), not %d", b.flag, b.limit, b.value)
	}
	refuseIf(c.MaxRequestBytes > 0 && c.MaxMetadataBytes > c.MaxRequestBytes,
		"--max-metadata-bytes %d must not exceed --max-request-bytes %d", c.MaxMetadataBytes, c.MaxRequestBytes)
	largest := c.largestBody()
	refuseIf(c.MaxBodyBytes < largest || c.MaxAccountBodyBytes <= 0,
		"--max-body-bytes-in-flight %d and --max-account-body-bytes-in-flight %d must be above 0, and the first must be at least %d to fit the largest request",
		c.MaxBodyBytes, c.MaxAccountBodyBytes, largest)
	durations := []struct {
		flag       string
		value, min time.Duration
	}{
		{"idempotency-window", c.IdempotencyWindow, time.Second},
		{"retention-finished", c.RetentionFinished, time.Second},
		{"retention-audit", c.RetentionAudit, time.Second},
		{"idle-timeout", c.IdleTimeout, time.Second},
		{"drain-delay", c.DrainDelay, 0},
		{"drain-timeout", c.DrainTimeout, 100 * time.Millisecond},
	}
	for _, d := range durations {
		refuseIf(d.value < d.min, "--%s must be at least %s, not %s", d.flag, d.min, d.value)
	}
	refuseIf(c.MemoryBudgetBytes != 0 && c.MemoryBudgetBytes < minMemoryBytes,
		"--memory-budget-bytes must be 0 (the limit of the container or unit) or at least %dMiB, not %d bytes", minMemoryBytes>>20, c.MemoryBudgetBytes)
	refuseIf(c.MaxResponseBytes <= 0, "--max-response-bytes-in-flight must be above 0, not %d", c.MaxResponseBytes)
	refuseIf(c.DuplicateFilterBytes <= 0, "--duplicate-filter-bytes must be above 0, not %d", c.DuplicateFilterBytes)
	refuseIf(c.MaxAddressConnections < 0,
		"--max-connections-per-address must not be negative (0 is no limit), not %d", c.MaxAddressConnections)
	refuseIf(c.MaxTimeout != 0 && (c.MaxTimeout < time.Second || c.MaxTimeout > 2*time.Hour),
		"--max-timeout must be from 1s to 2h (0 is 30s, and 15m for schedules and under /v2), not %s", c.MaxTimeout)
	refuseIf(c.RetentionDead != 0 && c.RetentionDead < time.Second,
		"--retention-dead must be at least 1s (0 is until a replay or a purge), not %s", c.RetentionDead)
	refuseIf(c.RetentionPayload < 0,
		"--retention-payload must not be negative (0 is as long as the delivery), not %s", c.RetentionPayload)
	refuseIf(c.MaxDataBytes.bytes != 0 && c.MaxDataBytes.bytes < engine.MinDataBytes,
		"--max-data-bytes must be 0 (no limit), a share such as 70%%, or at least %dMiB (the log needs that much), not %s", engine.MinDataBytes>>20, c.MaxDataBytes)
	refuseIf(c.MaxSends < 0, "--max-concurrent-sends must not be negative (0 selects the default), not %d", c.MaxSends)
	refuseIf(c.RateLimit < 0, "--rate-limit must not be negative (0 is no limit), not %d", c.RateLimit)
	refuseIf(c.BreakerFailures < 0, "--breaker-failures must not be negative (0 is never), not %d", c.BreakerFailures)
	refuseIf(c.LaneConcurrency > c.MaxInFlight && c.isSet("max-in-flight"), // otherwise fitDescriptors decides
		"--destination-concurrency %d must not exceed --max-in-flight %d", c.LaneConcurrency, c.MaxInFlight)
	return mistakes
}

// largestBody returns the maximum body size of any request.
func (c *Cmd) largestBody() int64 { return int64(max(c.MaxBatchBytes, c.MaxRequestBytes)) }

func (c *Cmd) checkResolver() error {
	if c.DNSResolver == "" {
		return nil
	}
	host, _, err := flagvalue.SplitAddress("--dns-resolver", c.DNSResolver)
	if err != nil {
		return err
	}
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("--dns-resolver %s: the host must be an IP address", c.DNSResolver)
	}
	return nil
}

// egressProxy parses --egress-proxy and --egress-proxy-bypass; nil without a proxy.
func (c *Cmd) egressProxy() (*transport.Proxy, error) {
	if c.EgressProxy == "" {
		if c.EgressProxyDNS {
			return nil, errors.New("--egress-proxy-dns requires --egress-proxy")
		}
		if len(c.EgressProxyBypass) > 0 {
			return nil, errors.New("--egress-proxy-bypass requires --egress-proxy")
		}
		return nil, nil
	}
	p, err := transport.ParseProxy(c.EgressProxy)
	if err != nil {
		return nil, fmt.Errorf("--egress-proxy %w", err)
	}
	if p, err = p.WithBypass(c.EgressProxyBypass...); err != nil {
		return nil, fmt.Errorf("--egress-proxy-bypass %w", err)
	}
	return p, nil
}

// privateNames returns the blocked host name suffixes, or nil for the default list. If private
// networks are allowed, their names are accepted too and only the resolved address is checked.
func (c *Config) privateNames() []string {
	for _, p := range c.egressAllow {
		if !p.Addr().IsLoopback() {
			return []string{"localhost"}
		}
	}
	return nil
}

// parsePrefixes parses a flag that takes CIDR ranges and single addresses. A range with
// host bits set is rejected as a likely typo.
func parsePrefixes(flag string, texts []string) ([]netip.Prefix, error) {
	var prefixes []netip.Prefix
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
			prefixes = append(prefixes, netip.PrefixFrom(ip, ip.BitLen()))
			continue
		}
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%s %q is not a CIDR range like 10.1.0.0/16", flag, text)
		}
		if prefix != prefix.Masked() {
			return nil, fmt.Errorf("%s %s has bits set beyond /%d: did you mean %s?", flag, text, prefix.Bits(), prefix.Masked())
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes, nil
}
