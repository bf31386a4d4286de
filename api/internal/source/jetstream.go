package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/internal/textfile"
)

// jetStream is the driver of a durable pull consumer.
type jetStream struct {
	servers                   string
	user, password            string
	stream, consumer, subject string
	domain                    string

	allowLoss bool

	credsFile, tokenFile, passwordFile, caFile, certFile, keyFile string
}

var jetStreamName = regexp.MustCompile(`^[\w-]{1,100}$`)

var furtherServer = regexp.MustCompile(`(?i),(nats|tls)://`)

// joinServers turns a list of URLs, as NATS's clients take it, into one URL with a list of hosts. rest
// follows the first URL's scheme.
func joinServers(scheme, rest string) (string, error) {
	for _, further := range furtherServer.FindAllStringSubmatch(rest, -1) {
		if !strings.EqualFold(further[1], scheme) {
			return "", errors.New("its servers must have the same scheme")
		}
	}
	var userinfo string
	servers := furtherServer.Split(rest, -1)
	for i, server := range servers {
		at := strings.LastIndexByte(server, '@') + 1
		if userinfo = cmp.Or(userinfo, server[:at]); at > 0 && server[:at] != userinfo {
			return "", errors.New("its servers must have the same user and password, or token")
		}
		servers[i] = strings.TrimSuffix(server[at:], "/")
	}
	return userinfo + strings.Join(servers, ","), nil
}

func newJetStream(l *location) (_ driver, name string, err error) {
	j := &jetStream{
		servers: l.scheme + "://" + strings.ReplaceAll(l.hosts, ",", ","+l.scheme+"://"),
		stream:  l.take("stream"), consumer: l.take("consumer"), subject: l.take("subject"), domain: l.take("domain"),
		credsFile: l.take("creds_file"), tokenFile: l.take("token_file"), passwordFile: l.take("password_file"),
		caFile: l.take("ca_file"), certFile: l.take("cert_file"), keyFile: l.take("key_file"),
	}
	hasAllowLoss, allowLoss := l.parameters.Has("allow_loss"), l.take("allow_loss")
	j.consumer, j.allowLoss = cmp.Or(j.consumer, "harepost"), allowLoss == "true"
	user, password, _ := strings.Cut(strings.TrimSuffix(l.userinfo, "@"), ":")
	j.user, err = url.PathUnescape(user)
	if err == nil {
		j.password, err = url.PathUnescape(password)
	}
	switch unknown := l.checkRest(false); {
	case err != nil:
		err = errors.New("write % in its user or password as %25")
	case unknown != nil:
		err = unknown
	case l.hosts == "" || len(l.path) > 1:
		err = errors.New("it must have a host and no path, as in nats://nats:4222?stream=WEBHOOKS")
	case !jetStreamName.MatchString(j.stream):
		err = fmt.Errorf("stream is %q; it must have 1 to 100 letters, digits, hyphens and underscores", j.stream)
	case !jetStreamName.MatchString(j.consumer):
		err = fmt.Errorf("consumer is %q; it must have 1 to 100 letters, digits, hyphens and underscores", j.consumer)
	case hasAllowLoss && allowLoss != "true" && allowLoss != "false":
		err = fmt.Errorf("allow_loss is %q; it must be true or false", allowLoss)
	case j.domain != "" && !jetStreamName.MatchString(j.domain):
		err = fmt.Errorf("domain is %q; it must have 1 to 100 letters, digits, hyphens and underscores", j.domain)
	case j.tokenFile != "" && j.credsFile != "", l.userinfo != "" && j.tokenFile+j.credsFile != "":
		err = errors.New("it has two ways to sign in: give only one of a user, token_file and creds_file")
	case l.hasPassword() && j.passwordFile != "":
		err = errors.New("it has two passwords: give one, after the user or as password_file")
	case j.user == "" && (l.hasPassword() || j.passwordFile != ""):
		err = errors.New("it has a password without a user: write USER@ or USER:PASSWORD@ before the host, or give a token as token_file")
	case (j.certFile == "") != (j.keyFile == ""):
		err = errors.New("cert_file and key_file require each other")
	}
	return j, j.stream, err
}

func (j *jetStream) withRefusals(_ context.Context, in *intake, fn func(refusals) error) error {
	return fn(storedRefusals{in})
}

// options returns the options of a connection. It does not reconnect, because a new session must first
// repeat the acknowledgements that may be lost.
func (j *jetStream) options() (options []nats.Option, err error) {
	options = []nats.Option{nats.Name("harepost"), nats.NoReconnect(), nats.Timeout(5 * time.Second), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	password := j.password
	if j.passwordFile != "" {
		if password, err = readSecret("password_file", j.passwordFile); err != nil {
			return nil, err
		}
	}
	switch {
	case j.tokenFile != "":
		token, err := readSecret("token_file", j.tokenFile)
		if err != nil {
			return nil, err
		}
		options = append(options, nats.Token(token))
	case j.credsFile != "":
		creds, err := textfile.Read(j.credsFile, maxCredentialBytes)
		if err != nil {
			return nil, fmt.Errorf("creds_file: %w", err)
		}
		options = append(options, nats.UserCredentialBytes(creds))
	case j.user != "" && password == "": // NATS's clients read it as a token; the server takes what it is set up for
		options = append(options, nats.Token(j.user), nats.UserInfo(j.user, ""))
	case j.user != "":
		options = append(options, nats.UserInfo(j.user, password))
	}
	if j.caFile == "" && j.certFile == "" {
		return options, nil
	}
	config, err := j.tlsConfig()
	return append(options, nats.Secure(config)), err
}

func (j *jetStream) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if j.caFile != "" {
		roots, err := textfile.ReadPEM(j.caFile, maxCredentialBytes)
		if config.RootCAs = x509.NewCertPool(); err == nil && !config.RootCAs.AppendCertsFromPEM(roots) {
			err = fmt.Errorf("%s has no certificate in PEM format", j.caFile)
		}
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
	}
	if j.certFile != "" {
		chain, chainErr := textfile.ReadPEM(j.certFile, maxCredentialBytes)
		key, keyErr := textfile.ReadPEM(j.keyFile, maxCredentialBytes)
		pair, err := tls.X509KeyPair(chain, key)
		if err := cmp.Or(chainErr, keyErr, err); err != nil {
			return nil, fmt.Errorf("cert_file and key_file: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func (j *jetStream) open(ctx context.Context, in *intake) (reader, error) {
	options, err := j.options()
	if err != nil {
		return nil, err
	}
	conn, err := nats.Connect(j.servers, options...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", j.servers, err)
	}
	c := &consumer{conn: conn, refusals: storedRefusals{in}, log: in.call.Log.With("source", in.source), stream: j.stream, name: j.consumer, parked: map[uint64]bool{}}
	c.order.doubt()
	if err := j.bind(ctx, c); err != nil {
		conn.Close()
		return nil, c.explain(err)
	}
	return c, nil
}

// The settings of a consumer that this package creates. A shorter ack wait shortens the pause after a
// crash, but it must stay well above the time of a write to the disk.
const (
	newMaxAckPending = 100 * maxPull    // a hundred servers can share it
	newAckWait       = 10 * time.Second // how long a crash can stop it
)

// bind finds the consumer, or creates it.
func (j *jetStream) bind(ctx context.Context, c *consumer) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	prefix := jetstream.DefaultAPIPrefix
	if j.domain != "" {
		prefix = "$JS." + j.domain + ".API."
	}
	js, err := jetstream.NewWithAPIPrefix(c.conn, prefix)
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, j.stream)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return fmt.Errorf("there is no stream %s: create it with `nats stream add`, or give its JetStream domain as domain=", j.stream)
	case errors.Is(err, nats.ErrNoResponders):
		return fmt.Errorf("JetStream does not respond at %s>: turn it on for the account, or give its domain as domain=", prefix)
	case err != nil:
		return fmt.Errorf("find the stream %s: %w", j.stream, err)
	}
	if err := checkSubject(j.subject, &stream.CachedInfo().Config); err != nil {
		return err
	}
	c.watch = watch{stream: stream, allowLoss: j.allowLoss}
	if c.api, err = stream.Consumer(ctx, j.consumer); errors.Is(err, jetstream.ErrConsumerNotFound) {
		c.api, err = j.create(ctx, stream)
	}
	if err != nil {
		return fmt.Errorf("find or create the consumer %s: %w", j.consumer, err)
	}
	info := c.api.CachedInfo()
	if filters := strings.Join(filtersOf(info), " "); j.subject != "" && j.subject != filters {
		return fmt.Errorf("the consumer %s has the subject %q, not %q: name another consumer, or delete it with `nats consumer rm`", j.consumer, filters, j.subject)
	}
	c.created, c.pullSubject = strconv.FormatInt(stream.CachedInfo().Created.UnixMilli(), 10), prefix+"CONSUMER.MSG.NEXT."+j.stream+"."+j.consumer
	return cmp.Or(c.adopt(info), c.subscribe())
}

// exceededLimit finds the number in the error for a max_ack_pending above the server's or the account's limit.
var exceededLimit = regexp.MustCompile(`max ack pending exceeds system limit of (\d+)`)

func (j *jetStream) create(ctx context.Context, stream jetstream.Stream) (jetstream.Consumer, error) {
	config := jetstream.ConsumerConfig{
		Durable: j.consumer, FilterSubject: j.subject, AckPolicy: jetstream.AckExplicitPolicy, AckWait: newAckWait, MaxAckPending: newMaxAckPending,
	}
	for {
		made, err := stream.CreateOrUpdateConsumer(ctx, config)
		found := exceededLimit.FindStringSubmatch(fmt.Sprint(err))
		if found == nil {
			return made, err
		}
		config.MaxAckPending, _ = strconv.Atoi(found[1]) // ctx bounds the loop
	}
}
