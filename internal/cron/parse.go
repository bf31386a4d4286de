package cron

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/timezone"
)

// MaxBytes is the length of the longest expression. It has space for every minute in a list.
const MaxBytes = 512

// An Expression is a set of times. It is immutable.
type Expression struct {
	minutes, hours, days, months, weekdays set

	eitherDay bool // a day needs to match only one of days and weekdays
	fixed     bool // see the package comment
	zone      *time.Location
	text      string
}

// A set has a bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s>>n&1 != 0 }

// from returns the lowest value that is at least n, or 64.
func (s set) from(n int) int { return bits.TrailingZeros64(uint64(s >> n << n)) }

// An Error says why an expression or its zone is refused.
type Error struct {
	InZone bool   // it concerns the argument zone rather than the expression
	Value  string // that argument
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("%.64q: %s", e.Value, e.Reason) }

var macros = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// Parse returns the expression in text, or an [*Error]. Its zone is the one in a prefix such as
// "CRON_TZ=Europe/Berlin ", or else zone, or else UTC.
func Parse(text, zone string) (*Expression, error) {
	refuse := func(format string, args ...any) (*Expression, error) {
		return nil, &Error{Value: text, Reason: fmt.Sprintf(format, args...)}
	}
	if len(text) > MaxBytes {
		return refuse("it is longer than %d bytes", MaxBytes)
	}
	words, inZone := strings.Fields(text), true
	zone = strings.TrimSpace(zone) // as from a file with Windows line ends
	if hasZone(text) {
		_, name, _ := strings.Cut(words[0], "=")
		if name == "" || zone != "" && zone != name {
			return refuse("its prefix names the time zone %q: remove the prefix, or make it %q", name, "CRON_TZ="+cmp.Or(zone, "UTC"))
		}
		words, zone, inZone = words[1:], name, false
	}
	location, known := timezone.Current().Load(zone)
	if !known && inZone {
		return nil, &Error{InZone: true, Value: zone, Reason: zoneRule}
	} else if !known {
		return refuse("the time zone %q is unknown: %s", zone, zoneRule)
	}
	if len(words) > 0 && words[0][0] == '@' {
		macro, ok := macros[strings.ToLower(strings.Join(words, " "))]
		if !ok {
			return refuse("the macros are @hourly, @daily, @weekly, @monthly and @yearly; for an interval, use a step such as */5 * * * *")
		}
		words = strings.Fields(macro)
	}
	if len(words) != len(fields) {
		return refuse("it must have 5 fields (minute, hour, day of month, month, day of week), not %d", len(words))
	}
	e := &Expression{zone: location, text: text}
	for i, s := range [...]*set{&e.minutes, &e.hours, &e.days, &e.months, &e.weekdays} {
		var err error
		if *s, err = fields[i].parse(words[i]); err != nil {
			return refuse("in the %s field, %v", fields[i].name, err)
		}
	}
	e.weekdays |= e.weekdays >> 7 // 7 is Sunday too
	isOpen := func(i int) bool { return words[i][0] == '*' || words[i] == "?" }
	e.fixed, e.eitherDay = !isOpen(0) && !isOpen(1), !isOpen(2) && !isOpen(4)
	if !e.eitherDay && !e.hasDate() {
		return refuse("it would never run: the day of month field begins at %d, and no month in the month field is that long", e.days.from(1))
	}
	return e, nil
}

func hasZone(text string) bool {
	text = strings.TrimSpace(text)
	return strings.HasPrefix(text, "CRON_TZ=") || strings.HasPrefix(text, "TZ=")
}

// NamesZone reports whether one of the two arguments of Parse names a zone.
func NamesZone(text, zone string) bool { return zone != "" || hasZone(text) }

// WithZone returns one text for the two arguments of Parse.
func WithZone(text, zone string) string {
	if zone = strings.TrimSpace(zone); zone == "" || hasZone(text) {
		return text
	}
	return "CRON_TZ=" + zone + " " + text
}

// hasDate reports whether one of the months has one of the days.
func (e *Expression) hasDate() bool {
	const leapYear = 2000
	for month := e.months.from(1); month <= 12; month = e.months.from(month + 1) {
		if e.days.from(1) <= time.Date(leapYear, time.Month(month+1), 0, 0, 0, 0, 0, time.UTC).Day() {
			return true
		}
	}
	return false
}

// Zone returns the expression's time zone.
func (e *Expression) Zone() *time.Location { return e.zone }

// NoTimesError returns the error for an expression whose Next is zero.
func (e *Expression) NoTimesError() error {
	return &Error{Value: e.text, Reason: "it would never run: the clocks of " + e.zone.String() + " skip the times in its hour field"}
}

// A field describes one of the five fields.
type field struct {
	name     string
	min, max int
	names    []string // of the values from min on
	isDay    bool     // it may be "?", which other dialects need in one of the day fields
}

var fields = [...]field{
	{name: "minute", max: 59},
	{name: "hour", max: 23},
	{name: "day of month", min: 1, max: 31, isDay: true},
	{name: "month", min: 1, max: 12, names: strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")},
	{name: "day of week", max: 7, names: strings.Fields("SUN MON TUE WED THU FRI SAT"), isDay: true},
}

// parse reads a list of values and ranges, each with an optional step.
func (f *field) parse(text string) (s set, err error) {
	if text == "?" && f.isDay {
		text = "*"
	}
	for item := range strings.SplitSeq(text, ",") {
		span, stepText, hasStep := strings.Cut(item, "/")
		first, last, err := f.parseRange(span, hasStep)
		if err != nil {
			return 0, err
		}
		step, ok := 1, true
		if hasStep {
			step, ok = number(stepText)
		}
		if values := f.max - f.min + 1; !ok || step < 1 || step > values {
			return 0, fmt.Errorf("the step of %q must be from 1 to %d", item, values)
		}
		for n := first; n <= last; n += step {
			s |= 1 << n
		}
	}
	return s, nil
}

// parseRange reads "*", a range or a value. A value before a step begins a range to the maximum.
func (f *field) parseRange(text string, hasStep bool) (first, last int, err error) {
	if text == "*" {
		return f.min, f.max, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if first, err = f.parseValue(from); err != nil || !isRange && !hasStep {
		return first, first, err
	}
	if !isRange {
		return first, f.max, nil
	}
	if last, err = f.parseValue(to); f.isDay && last == 0 && first > 0 {
		last = 7 // as in FRI-SUN
	}
	if err == nil && last < first {
		err = fmt.Errorf("the range %q runs backwards: write %d-%d,%d-%d", text, first, f.max, f.min, last)
	}
	return first, last, err
}

func (f *field) parseValue(text string) (int, error) {
	if i := slices.Index(f.names, strings.ToUpper(text)); i >= 0 {
		return f.min + i, nil
	}
	if n, ok := number(text); ok && n >= f.min && n <= f.max {
		return n, nil
	}
	allowed := fmt.Sprintf("a number from %d to %d", f.min, f.max)
	if f.names != nil {
		allowed += fmt.Sprintf(", or a name from %s to %s", f.names[0], f.names[len(f.names)-1])
	}
	return 0, fmt.Errorf("%q must be %s", text, allowed)
}

// number reads a small number without a sign.
func number(text string) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 8)
	return int(n), err == nil
}
