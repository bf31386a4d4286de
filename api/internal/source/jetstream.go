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

	credsFile, tokenFile, passwordFile, caFile, certFile, keyFile string
}

var jetStreamName = regexp.MustCompile(`^[\w-]{1,100}$`)

func newJetStream(l *location) (_ driver, name string, err error) {
	j := &jetStream{
		servers: l.scheme + "://" + strings.ReplaceAll(l.hosts, ",", ","+l.scheme+"://"),
		stream:  l.take("stream"), consumer: l.take("consumer"), subject: l.take("subject"),
		credsFile: l.take("creds_file"), tokenFile: l.take("token_file"), passwordFile: l.take("password_file"),
		caFile: l.take("ca_file"), certFile: l.take("cert_file"), keyFile: l.take("key_file"),
	}
	j.consumer = cmp.Or(j.consumer, "harepost")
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
	c := &consumer{conn: conn, refusals: storedRefusals{in}, stream: j.stream, name: j.consumer, inbox: conn.NewInbox()}
	if err := j.bind(ctx, c); err != nil {
		conn.Close()
		return nil, c.explain(err)
	}
	return c, nil
}

// maxAckPending lets a hundred servers share a consumer that this package has created.
const maxAckPending = 100 * maxPull

// bind finds the consumer, or creates it, and checks that it cannot drop a message.
func (j *jetStream) bind(ctx context.Context, c *consumer) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	js, err := jetstream.New(c.conn)
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, j.stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("there is no stream %s: create it with `nats stream add`", j.stream)
	} else if err != nil {
		return fmt.Errorf("find the stream %s: %w", j.stream, err)
	}
	if c.api, err = stream.Consumer(ctx, j.consumer); errors.Is(err, jetstream.ErrConsumerNotFound) {
		c.api, err = stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{
			Durable: j.consumer, FilterSubject: j.subject, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: maxAckPending,
		})
	}
	if err != nil {
		return fmt.Errorf("find or create the consumer %s: %w", j.consumer, err)
	}
	config := &c.api.CachedInfo().Config
	switch {
	case config.AckPolicy != jetstream.AckExplicitPolicy || config.MaxDeliver > 0 || config.HeadersOnly:
		return fmt.Errorf("the consumer %s could lose messages: give it explicit acknowledgements, whole messages and no max_deliver, or name a new consumer", j.consumer)
	case j.subject != "" && j.subject != config.FilterSubject:
		return fmt.Errorf("the consumer %s has the subject %q, not %q: name another consumer", j.consumer, config.FilterSubject, j.subject)
	}
	c.created = strconv.FormatInt(stream.CachedInfo().Created.UnixMilli(), 10)
	c.ackWait, c.maxMessages = config.AckWait, min(cmp.Or(config.MaxRequestBatch, maxPull), maxPull)
	c.maxBytes = cmp.Or(config.MaxRequestMaxBytes, maxBatchBytes+int(c.conn.MaxPayload()))
	if c.replies, err = c.conn.SubscribeSync(c.inbox + ".*"); err != nil {
		return err
	}
	return c.replies.SetPendingLimits(-1, -1) // each pull is bounded
}
