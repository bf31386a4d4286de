package envvar

import (
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/internal/pasted"
)

// Lookup is os.LookupEnv for the variable of another command's flag. That command reports its mistakes.
func Lookup(name string, kind Kind) (string, bool) {
	text, set := os.LookupEnv(name)
	value, _, _ := Rule{Kind: kind}.Read(text)
	return value, set
}

// A family is a group of variables that have no flag, and one rule.
type family struct {
	names *regexp.Regexp
	rule  Rule
}

// families has the variables that the program and its libraries read. The first match counts.
var families = []family{
	{regexp.MustCompile(`^AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$`), Rule{Kind: Token}},
	{regexp.MustCompile(`^(AWS_CONTAINER_AUTHORIZATION_TOKEN|PG(SSL)?PASSWORD)$`), Rule{Kind: Secret}},
	{regexp.MustCompile(`^(AWS_(\w+_FILE|CA_BUNDLE)|OTEL_\w+_(CERTIFICATE|CLIENT_KEY)|PG(PASSFILE|SERVICEFILE|SSL(ROOT)?CERT|SSLKEY)|SSL_CERT_(FILE|DIR)|TMPDIR|ZONEINFO)$`), Rule{Kind: Path}},
	{regexp.MustCompile(`^(AWS_\w+_UR[IL](_S3)?|OTEL_\w+_ENDPOINT|HTTPS?_PROXY|https?_proxy)$`), Rule{Kind: URL}},
	{regexp.MustCompile(`^(OTEL_(\w+_HEADERS|SERVICE_NAME|RESOURCE_ATTRIBUTES)|PG(USER|DATABASE|APPNAME|OPTIONS))$`), Rule{Kind: Name}},
	{regexp.MustCompile(`^(NO_PROXY|no_proxy)$`), Rule{Separator: ","}},
	{regexp.MustCompile(`^(AWS_\w+|OTEL_\w+|TZ|GOGC|GOMAXPROCS|` +
		`PG(HOST|PORT|CONNECT_TIMEOUT|SSL\w+|TARGETSESSIONATTRS|SERVICE|TZ|M..PROTOCOLVERSION|CHANNELBINDING|REQUIREAUTH))$`), Rule{}},
}

func ruleOf(name string) (Rule, bool) {
	i := slices.IndexFunc(families, func(f family) bool { return f.names.MatchString(name) })
	if i < 0 {
		return Rule{}, false
	}
	return families[i].rule, true
}

// A Warning is a sentence about a variable, without the variable's name at its start.
type Warning struct{ Variable, Text string }

// Tidy replaces the variables that have no flag with the values that they stand for. It changes the
// process's environment, because libraries read that themselves.
//
// A wrong value stays, with a warning: a platform may set these variables for all its programs, and
// the command may not need them.
func Tidy() (warnings []Warning) {
	for _, pair := range os.Environ() {
		name, text, _ := strings.Cut(pair, "=")
		if meant := meantName(name); meant != name {
			if _, known := ruleOf(meant); known || strings.HasPrefix(meant, "HAREPOST_") {
				warnings = append(warnings, Warning{meant, `is ignored, because its name has "export", a quote, a space or an invisible character beside it: write NAME=value`})
			}
			continue
		}
		rule, known := ruleOf(name)
		if !known || rule.Kind == Path && exists(text) {
			continue
		}
		value, warning, err := rule.Read(text)
		if err != nil {
			warning = err.Error()
		} else if value != text {
			set(name, value)
		}
		if warning != "" {
			warnings = append(warnings, Warning{name, warning})
		}
	}
	return warnings
}

// meantName returns a variable's name without the text that a shell would not have left in it.
func meantName(name string) string {
	isDebris := func(c rune) bool { return pasted.IsInvisible(c) || pasted.IsQuote(c) }
	return strings.TrimFunc(strings.TrimPrefix(strings.TrimFunc(name, isDebris), "export "), isDebris)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// set changes a variable. Go's runtime has already read its own, and has ignored their values.
func set(name, value string) {
	_ = os.Setenv(name, value) // the value is a part of a valid one
	switch n, err := strconv.Atoi(value); {
	case name == "GOGC" && value == "off":
		debug.SetGCPercent(-1)
	case name == "GOGC" && err == nil:
		debug.SetGCPercent(n)
	case name == "GOMAXPROCS" && err == nil:
		runtime.GOMAXPROCS(n)
	}
}
