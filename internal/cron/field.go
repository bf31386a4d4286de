package cron

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
)

// A set has a bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s>>n&1 != 0 }
func (s set) count() int     { return bits.OnesCount64(uint64(s)) }

// from returns the lowest value that is at least n, or 64.
func (s set) from(n int) int { return bits.TrailingZeros64(uint64(s >> n << n)) }

func (s set) values() (list []int) {
	for n := s.from(0); n < 64; n = s.from(n + 1) {
		list = append(list, n)
	}
	return list
}

// A field describes one of the five fields.
type field struct {
	name     string
	min, max int
	cycle    int      // the number of different values
	unit     string   // what its values count
	period   string   // in which they start again
	names    []string // of the values from min on
}

var (
	monthNames   = strings.Fields("January February March April May June July August September October November December")
	weekdayNames = strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")

	minuteField  = field{"minute", 0, 59, 60, "minute", "hour", nil}
	hourField    = field{"hour", 0, 23, 24, "hour", "day", nil}
	dayField     = field{"day of month", 1, 31, 31, "day", "month", nil}
	monthField   = field{"month", 1, 12, 12, "month", "year", monthNames}
	weekdayField = field{"day of week", 0, 7, 7, "day", "week", weekdayNames} // 7 is Sunday too
	quartzField  = field{"day of week", 1, 7, 7, "day", "week", weekdayNames}
)

// abbreviate returns a name as cron has it.
func abbreviate(name string) string { return strings.ToUpper(name[:3]) }

// A parser reads fields. After an error its results are meaningless.
type parser struct {
	err error // the first
}

func (p *parser) fail(f *field, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("in the %s field, %s", f.name, fmt.Sprintf(format, args...))
	}
}

// parse reads a list of values and ranges, each with an optional step.
func (p *parser) parse(f *field, text string) (s set) {
	for item := range strings.SplitSeq(text, ",") {
		span, stepText, hasStep := strings.Cut(item, "/")
		first, last := p.parseRange(f, span, hasStep)
		step, ok := 1, true
		if hasStep {
			step, ok = number(stepText)
		}
		if values := f.max - f.min + 1; !ok || step < 1 || step > values {
			p.fail(f, "the step of %q must be from 1 to %d, because it starts again in each %s", item, values, f.period)
			return 0
		}
		for n := first; n <= last; n += step {
			s |= 1 << (f.min + (n-f.min)%f.cycle)
		}
	}
	return s
}

// parseRange reads "*", a range or a value. A value before a step begins a range to the maximum. The
// end of a range such as 22-2 is in the next cycle.
func (p *parser) parseRange(f *field, text string, hasStep bool) (first, last int) {
	if text == "*" {
		return f.min, f.max
	}
	from, to, isRange := strings.Cut(text, "-")
	first = p.parseValue(f, from)
	if !isRange && !hasStep {
		return first, first
	}
	if !isRange {
		return first, f.max
	}
	if last = p.parseValue(f, to); last < first {
		last += f.cycle
	}
	return first, last
}

// parseValue reads a number, or at least three letters of a name.
func (p *parser) parseValue(f *field, text string) int {
	if n, ok := number(text); ok && n >= f.min && n <= f.max {
		return n
	}
	upper := strings.ToUpper(text)
	for i, name := range f.names {
		if n := len(upper); n >= 3 && n <= len(name) && strings.EqualFold(name[:n], upper) {
			return f.min + i
		}
	}
	allowed := fmt.Sprintf("a number from %d to %d", f.min, f.max)
	if f.names != nil {
		allowed += fmt.Sprintf(", or a name from %s to %s", abbreviate(f.names[0]), abbreviate(f.names[len(f.names)-1]))
	}
	if upper == "H" || strings.HasPrefix(upper, "H(") {
		allowed += ": Jenkins chooses a fixed value for H, so choose one yourself"
	}
	p.fail(f, "%q must be %s", text, allowed)
	return f.min
}

// number reads a small number without a sign.
func number(text string) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 8)
	return int(n), err == nil
}
