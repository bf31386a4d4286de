package otlp

import (
	"cmp"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

// settings are the variables that the libraries do not read for us.
type settings struct {
	collector    string            // scheme and host, for the log
	headers      map[string]string // replace the variables' headers; nil unless the URL has credentials
	grpc         bool
	ratio        float64
	followParent bool

	queueSpans, batchSpans int
	delay, timeout         time.Duration
}

// maxQueueSpans bounds the queue at about a gigabyte.
const maxQueueSpans = 1 << 20

// An environment reads variables. As the standard asks, it warns of a value that it cannot use and
// does not fail: a platform may set these for all its programs.
type environment struct{ log *slog.Logger }

// first returns the first of the variables that is set.
func (environment) first(names ...string) (name, value string) {
	for _, name := range names {
		if value := strings.TrimSpace(os.Getenv(name)); value != "" {
			return name, value
		}
	}
	return "", ""
}

func (e environment) ignore(name, value, want string) {
	e.log.Warn("a variable of OpenTelemetry is ignored", "variable", name, "value", value, "must_be", want)
}

// choice returns one of the choices, of which the first is the default.
func (e environment) choice(choices []string, names ...string) string {
	name, value := e.first(names...)
	if lower := strings.ToLower(value); slices.Contains(choices, lower) {
		return lower
	} else if value != "" {
		e.ignore(name, value, "one of "+strings.Join(choices, ", "))
	}
	return choices[0]
}

func (e environment) number(name string, usual, limit int, unit string) int {
	_, value := e.first(name)
	if n, err := strconv.Atoi(value); err == nil && n >= 1 && n <= limit {
		return n
	} else if value != "" {
		e.ignore(name, value, "from 1 to "+strconv.Itoa(limit)+" "+unit)
	}
	return usual
}

// readSettings returns false if tracing is off. Unlike an SDK, it is off without a variable that asks for it.
func (e environment) readSettings() (s settings, on bool) {
	if e.choice([]string{"false", "true"}, "OTEL_SDK_DISABLED") == "true" {
		return s, false
	}
	e.warnOfMisspelling()
	_, exporters := e.first("OTEL_TRACES_EXPORTER")
	isOTLP := func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), "otlp") }
	if exporters != "" && !slices.ContainsFunc(strings.Split(exporters, ","), isOTLP) {
		if !strings.EqualFold(exporters, "none") {
			e.log.Warn("tracing is off, because the only exporter is otlp", "OTEL_TRACES_EXPORTER", exporters)
		}
		return s, false
	}
	name, endpoint := e.first("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT")
	if endpoint == "" && exporters == "" {
		return s, false
	}
	s.grpc = e.choice([]string{"http/protobuf", "grpc"}, "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL") == "grpc"
	var user *url.Userinfo
	if endpoint != "" {
		u, err := parseCollector(endpoint, s.grpc)
		if err != nil {
			e.log.Warn("tracing is off, because the collector's address "+err.Error(), "variable", name)
			return s, false
		}
		s.collector, user = u.Scheme+"://"+u.Host, u.User
		if user != nil {
			s.collector = u.Scheme + "://" + weburl.Masked + "@" + u.Host
		}
	}
	s.headers = e.readHeaders(user)
	s.ratio, s.followParent = e.readSampler()
	// The standard's queue of 2,048 spans would last for 20 ms at full load.
	s.queueSpans = e.number("OTEL_BSP_MAX_QUEUE_SIZE", 16384, maxQueueSpans, "spans")
	s.batchSpans = min(e.number("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512, maxQueueSpans, "spans"), s.queueSpans)
	const hourMillis = 3_600_000
	s.delay = time.Duration(e.number("OTEL_BSP_SCHEDULE_DELAY", 5000, hourMillis, "milliseconds")) * time.Millisecond
	s.timeout = time.Duration(e.number("OTEL_BSP_EXPORT_TIMEOUT", 30_000, hourMillis, "milliseconds")) * time.Millisecond
	// The library reads this one, and ignores other values in silence.
	e.choice([]string{"none", "gzip"}, "OTEL_EXPORTER_OTLP_TRACES_COMPRESSION", "OTEL_EXPORTER_OTLP_COMPRESSION")
	return s, true
}

// parseCollector refuses the parts of a URL that the libraries would drop. Its errors do not repeat the
// text, which may have a password.
func parseCollector(text string, grpc bool) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("is not a URL such as http://collector:4318")
	case len(u.Port()) > 5 || len(u.Port()) == 5 && u.Port() > "65535":
		return nil, errors.New("has a port above 65535: a collector's is usually 4318, or 4317 for gRPC")
	case u.RawQuery != "":
		return nil, errors.New("has a query, which the exporter cannot send: put a key into OTEL_EXPORTER_OTLP_HEADERS, and write ? in a password as %3F")
	case u.Fragment != "":
		return nil, errors.New("has a fragment, which no request would carry: remove it, and write # in a password as %23")
	case u.User == nil && u.Port() != "" && strings.Contains(u.EscapedPath(), "@"):
		return nil, errors.New("has an @ after a slash: write / in a password as %2F, and @ in a path as %40")
	case grpc && !slices.Contains([]string{"", "v1/traces"}, strings.Trim(u.Path, "/")):
		return nil, errors.New("has a path, which gRPC cannot use: remove it, or set OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf")
	}
	return u, nil
}

// readHeaders returns the configured headers and basic authentication as user. It returns nil if the
// libraries' own reading is enough. They also report malformed headers.
func (e environment) readHeaders(user *url.Userinfo) map[string]string {
	name, list := e.first("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS")
	headers := map[string]string{}
	for pair := range strings.SplitSeq(list, ",") {
		key, text, found := strings.Cut(pair, "=")
		key = strings.ToLower(strings.TrimSpace(key))
		if value, err := url.PathUnescape(strings.TrimSpace(text)); found && err == nil && httpguts.ValidHeaderFieldName(key) {
			headers[key] = value
			if pasted.Unquote(text) != pasted.Trim(text) {
				e.log.Warn("the value of a header for the collector has quotes around it, which are sent as a part of it", "variable", name, "header", key)
			}
		}
	}
	if user == nil {
		return nil
	}
	if _, taken := headers["authorization"]; taken {
		e.log.Warn("the user and password in the collector's URL are not sent, because the header Authorization is set too: remove one", "variable", name)
		return nil
	}
	password, _ := user.Password()
	headers["authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
	return headers
}

// exporterVariable matches the standard's variables for exporters. Those for metrics and logs are other programs'.
var exporterVariable = regexp.MustCompile(`^OTEL_EXPORTER_(ZIPKIN_.*|JAEGER_.*|PROMETHEUS_.*|OTLP_((METRICS|LOGS|PROFILES|METRIC|SPAN)_.*|` +
	`(TRACES_)?(ENDPOINT|PROTOCOL|HEADERS|COMPRESSION|TIMEOUT|INSECURE|CERTIFICATE|CLIENT_CERTIFICATE|CLIENT_KEY)))$`)

// warnOfMisspelling reports the variables that are meant for the exporter and do not exist.
func (e environment) warnOfMisspelling() {
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, "OTEL_EXPORT") && value != "" && !exporterVariable.MatchString(name) {
			e.log.Warn("a variable of OpenTelemetry is unknown: check its spelling, as in OTEL_EXPORTER_OTLP_ENDPOINT", "variable", name)
		}
	}
}

func (e environment) readSampler() (ratio float64, followParent bool) {
	sampler, followParent := strings.CutPrefix(e.choice([]string{
		"parentbased_always_on", "parentbased_always_off", "parentbased_traceidratio", "always_on", "always_off", "traceidratio",
	}, "OTEL_TRACES_SAMPLER"), "parentbased_")
	name, value := e.first("OTEL_TRACES_SAMPLER_ARG")
	if sampler != "traceidratio" {
		if value != "" {
			e.ignore(name, value, "used with OTEL_TRACES_SAMPLER=parentbased_traceidratio or traceidratio")
		}
		if sampler == "always_off" {
			return 0, followParent
		}
		return 1, followParent
	}
	ratio, err := strconv.ParseFloat(cmp.Or(value, "1"), 64)
	if err != nil || !(ratio >= 0 && ratio <= 1) {
		e.ignore(name, value, "from 0 to 1, such as 0.01")
		ratio = 1
	}
	return ratio, followParent
}
