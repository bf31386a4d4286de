package source

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/harepost/harepost/internal/outbox"
)

func newPostgres(l *location) (_ driver, name string, err error) {
	name = cmp.Or(l.take("table"), outbox.DefaultTable)
	p := &postgres{passwordFile: l.take("password_file"), anyHost: l.take("target_session_attrs") == "any"}
	if p.table, err = outbox.QuoteTable(name); err != nil {
		return nil, "", err
	}
	schema := cmp.Or(l.take("schema"), l.take("currentSchema")) // of Prisma and of JDBC
	if schema != "" && !strings.Contains(name, ".") {
		p.table = quoteName(schema) + "." + p.table
	}
	afterUser, inQuery, inFile := l.hasPassword(), l.parameters.Has("password"), p.passwordFile != ""
	isInURL := afterUser || inQuery
	if afterUser && inQuery || inFile && isInURL {
		return nil, name, errors.New("it has two passwords: give one, after the user, as password or as password_file")
	}
	switch version := l.take("ssl_min_protocol_version"); strings.ToLower(version) {
	case "", "tlsv1", "tlsv1.1", "tlsv1.2":
	case "tlsv1.3":
		p.minTLS = tls.VersionTLS13
	default:
		return nil, name, fmt.Errorf("ssl_min_protocol_version is %q; it must be TLSv1.2 or TLSv1.3", version)
	}
	if err := translateParameters(l.parameters); err != nil {
		return nil, name, err
	}
	p.url = "postgres://" + l.userinfo + l.hosts + l.path + "?" + strings.ReplaceAll(l.parameters.Encode(), "+", "%20")
	l.known = append(l.known, "password", "sslmode", "sslrootcert")
	return p, name, l.checkRest(true)
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

var (
	// ignoredParameter matches the NAME=VALUE that only tunes another client, its pool or its sockets.
	ignoredParameter = regexp.MustCompile(`^(pool=\d+$|gssencmode=(disable|prefer)$|requiressl=0$|(` + strings.Join([]string{
		`keepalives\w*|tcp_user_timeout|gsslib|gssdelegation|sslcompression|ssl_max_protocol_version|fallback_application_name|load_balance_hosts`, // libpq
		`pgbouncer|connection_limit|socket_timeout|statement_cache_size|max_(idle_)?connection_lifetime`,                                           // Prisma
		`pool_\w+|default_query_exec_mode|\w+_cache_capacity|binary_parameters`,                                                                    // Go
		`prepareThreshold|ApplicationName|targetServerType|reWriteBatchedInserts|tcpKeepAlive|(connect|socket|login)Timeout`,                       // JDBC
		`encoding|prepared_statements|advisory_locks|reaping_frequency|(checkout_|idle_|query_)?timeout`,                                           // Rails, Node.js
		`uselibpqcompat|prepared_statement_cache_size|conn_max_age|serverVersion|charset|supa|workaround`,                                          // others, and hosting
	}, "|") + `)=)`)

	// securityParameter matches the names about security, and knownSecurity those that pgconn obeys.
	securityParameter = regexp.MustCompile(`(?i)^(ssl|tls|gss|require|oauth|scram|channelbinding)`)
	knownSecurity     = regexp.MustCompile(`^(ssl(mode|key|cert|certmode|rootcert|negotiation|password|sni)|require_auth)$`)

	// sslModes are the modes that other clients ask for in their own ways.
	sslModes = map[string]string{
		"ssl=true": "require", "ssl=1": "require", "ssl=require": "require", "ssl=no-verify": "require", "requiressl=1": "require",
		"ssl=verify-ca": "verify-ca", "ssl=verify-full": "verify-full", "ssl=prefer": "prefer",
		"ssl=false": "disable", "ssl=0": "disable", "ssl=disable": "disable",
		"sslmode=no-verify": "require", "sslaccept=strict": "verify-full", "sslaccept=accept_invalid_certs": "",
	}
	sslModesByStrength = []string{"", "disable", "allow", "prefer", "require", "verify-ca", "verify-full"}
)

// translateParameters rewrites the parameters of other clients for pgconn, which would send them to
// the database as settings. Of two modes for TLS, the stricter counts.
func translateParameters(parameters url.Values) error {
	if parameters.Has("sslaccept") && parameters.Has("sslcert") && !parameters.Has("sslkey") && !parameters.Has("sslrootcert") {
		parameters.Set("sslrootcert", parameters.Get("sslcert")) // as Prisma means it
		parameters.Del("sslcert")
	}
	var modes []string
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		pair := name + "=" + parameters.Get(name)
		switch mode, isMode := sslModes[pair]; {
		case isMode:
			modes = append(modes, mode)
		case ignoredParameter.MatchString(pair):
		case securityParameter.MatchString(name) && !knownSecurity.MatchString(name):
			return fmt.Errorf("its parameter %q asks for security that Harepost cannot give: remove it, and use sslmode=verify-full with sslrootcert, sslcert and sslkey", name)
		default:
			continue
		}
		parameters.Del(name)
	}
	for _, mode := range modes {
		if given := slices.Index(sslModesByStrength, parameters.Get("sslmode")); given >= 0 && slices.Index(sslModesByStrength, mode) > given {
			parameters.Set("sslmode", mode)
		}
	}
	return nil
}

// settings reads the URL with the environment and the files that it names.
func (p *postgres) settings() (*pgconn.Config, error) {
	c, err := pgconn.ParseConfig(p.url)
	if parsing, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parsing.ConnString = "the URL" // its own masking can miss a password
	}
	if err == nil && p.passwordFile != "" {
		c.Password, err = readSecret("password_file", p.passwordFile)
	}
	if err != nil {
		return nil, err
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, 10*time.Second)
	c.RuntimeParams["client_encoding"] = "UTF8"
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "harepost")
	for _, way := range waysOf(c) {
		if way.TLSConfig != nil {
			way.TLSConfig.MinVersion = max(way.TLSConfig.MinVersion, p.minTLS)
		}
	}
	return c, nil
}
