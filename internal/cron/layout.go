package cron

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/harepost/harepost/internal/pasted"
)

var (
	lookalikes = strings.NewReplacer(
		"\u2010", "-", "\u2011", "-", "\u2012", "-", "–", "-", "—", "-", "−", "-", `\*`, "*", "∗", "*", "＊", "*", "，", ",", "？", "?")
	spacing = strings.NewReplacer(" , ", ",", ", ", ",", " ,", ",", " - ", "-")

	wrapper     = regexp.MustCompile(`(?i)^cron ?\((.*)\)$`)
	weekdayName = regexp.MustCompile(`(?i)^L?(SUN|MON|TUE|WED|THU|FRI|SAT)`)
	fieldStart  = regexp.MustCompile(`(?i)^([\d*?]|L\d?$)`)
	year        = regexp.MustCompile(`^\d{4}`)
	zeroValue   = regexp.MustCompile(`(?i)(^|[,L-])0+($|\D)`)
)

var macros = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// plainWords returns the words of a text without what source code, Markdown and word processors add.
func plainWords(text string) []string {
	return strings.Fields(lookalikes.Replace(strings.Map(func(r rune) rune {
		if pasted.IsQuote(r) || pasted.IsInvisible(r) && !unicode.IsSpace(r) {
			return -1
		}
		return r
	}, text)))
}

// A source is the text of an expression, as its zone and its other words.
type source struct {
	words   []string
	zone    string
	hasZone bool
}

// split tidies a text, and takes the zone from its prefix or, as in Ruby's schedulers, from its end.
func split(text string) source {
	given := strings.Join(strings.Fields(text), " ")
	tidy := spacing.Replace(strings.Join(plainWords(given), " "))
	s := source{words: strings.Fields(tidy)}
	if len(s.words) == 0 {
		return s
	}
	variable, name, isSet := strings.Cut(s.words[0], "=")
	n := len(s.words) - 1
	if upper := strings.ToUpper(variable); isSet && (upper == "CRON_TZ" || upper == "TZ") {
		return source{s.words[1:], name, true}
	}
	last := s.words[n]
	isBeyondTheFields := n >= 5 || n == 1 && tidy[0] == '@'
	if isBeyondTheFields && !isLastField(last) && isZoneLike(last) {
		return source{s.words[:n], last, true}
	}
	return s
}

// isLastField reports whether a word begins like a day of the week or a year.
func isLastField(word string) bool {
	return fieldStart.MatchString(word) || weekdayName.MatchString(word)
}

// A layout has the five fields of an expression, and what shows its dialect.
type layout struct {
	minute, hour, day, month, weekday string

	hasSeconds, hasYear bool
	isWrapped           bool // in cron(...)
	isSundayOne         bool // the days of the week are 1 to 7, as in Quartz and EventBridge
}

// arrange finds the five fields among the words of an expression.
func arrange(words []string) (l layout, err error) {
	text := strings.ToLower(strings.Join(words, " "))
	switch {
	case macros[text] != "":
		words = strings.Fields(macros[text])
	case strings.HasPrefix(text, "@") || strings.HasPrefix(text, "rate("):
		return l, fmt.Errorf("%.32q is not supported: the macros are @hourly, @daily, @weekly, @monthly and @yearly; for an interval, use a step such as */5 * * * *", strings.Join(words, " "))
	case strings.HasPrefix(text, "cron"):
		if m := wrapper.FindStringSubmatch(strings.Join(words, " ")); m != nil {
			words, l.isWrapped = strings.Fields(m[1]), true
		}
	}
	for i := 5; i < len(words); i++ {
		if !isLastField(words[i]) {
			return l, fmt.Errorf("%.64q is no field and no time zone: leave out a command or a comment", words[i])
		}
	}
	switch len(words) {
	case 5:
	case 6:
		l.hasYear = words[2] == "?" || words[4] == "?" || year.MatchString(words[5]) || weekdayName.MatchString(words[4]) ||
			l.isWrapped && words[3] != "?" && words[5] != "?"
		l.hasSeconds = !l.hasYear
	case 7:
		l.hasSeconds, l.hasYear = true, true
	default:
		return l, fmt.Errorf("it must have 5 fields (minute, hour, day of month, month, day of week), not %d", len(words))
	}
	if l.hasSeconds {
		if n, ok := number(words[0]); !ok || n != 0 {
			return l, fmt.Errorf("the first of %d fields is the second, and must be 0, not %q: a schedule runs on whole minutes", len(words), words[0])
		}
		words = words[1:]
	}
	if l.hasYear && words[5] != "*" {
		return l, fmt.Errorf("the last field is the year, and must be *, not %q: a schedule has no end; for a single time, make a send with not_before", words[5])
	}
	l.minute, l.hour, l.day, l.month, l.weekday = words[0], words[1], words[2], words[3], words[4]
	// Quartz and EventBridge demand the "?". Spring allows it, but has no year, and only it has a day 0.
	l.isSundayOne = l.hasYear && (l.day == "?" || l.isWrapped) || l.hasSeconds && l.day == "?" && !zeroValue.MatchString(l.weekday)
	return l, nil
}
