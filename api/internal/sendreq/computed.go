package sendreq

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/pasted"
)

// This file reads delays, times and keys as programs compute them. Camel case is what a serializer
// writes by default, so there a quoted number is read too.

var (
	quotedNumber = regexp.MustCompile(`^"-?\d+(\.\d+)?"$`)
	numericKey   = regexp.MustCompile(`^(-?[1-9]\d*)(\.0+)?$`) // 0 is how .NET and Go write an unset value
)

func (r *Request) readDelay() error {
	field := r.path("delay_ms")
	v, err := r.Value()
	if err != nil || v.Kind() == 'n' {
		return err
	}
	if r.isCamelCase && quotedNumber.Match(v) {
		v = bytes.Trim(v, `"`)
	}
	n, err := jsondec.ParseRoundedUp(field, v)
	const dayMillis = 24 * 60 * 60 * 1000
	switch maxMillis := r.parser.MaxDelay.Milliseconds(); {
	case err != nil:
		return err
	case n < -dayMillis && !r.refusesPastDelay:
		r.Warn(fmt.Sprintf("%s is negative by %.1f days, and counts as 0: the likely cause is an overflow, since a 32-bit integer holds only 24 days", field, -float64(n)/dayMillis))
	case n < 0 && !r.refusesPastDelay:
		r.Warn(field + " is negative, and counts as 0")
	case n < 0 || n > maxMillis:
		return problem.Invalid(field, strconv.FormatInt(n, 10), "from 0 to "+strconv.FormatInt(maxMillis, 10))
	}
	r.delay = time.Duration(max(n, 0)) * time.Millisecond
	return nil
}

// readDate reads a time; the zero time means null.
func (r *Request) readDate(field string) (time.Time, error) {
	if c := r.Peek(); '1' <= c && c <= '9' {
		return r.readUnixTime(field)
	}
	v, given, err := r.ReadString(field)
	if err != nil || !given {
		return time.Time{}, err
	}
	t, err := jsondec.ParseTime(field, alias(v))
	if err != nil && r.isCamelCase {
		if unset, err := pasted.Time(alias(v), time.UTC); err == nil && unset.IsZero() { // as .NET writes it
			return unset, nil
		}
	}
	return t, err
}

func (r *Request) readUnixTime(field string) (time.Time, error) {
	const unixMilliDigits = 13
	v, err := r.Value()
	if err != nil {
		return time.Time{}, err
	}
	digits := alias(v)
	if n, err := strconv.ParseFloat(digits, 64); err == nil && bytes.ContainsAny(v, "eE") { // as Java writes a double
		digits = strconv.FormatFloat(n, 'f', -1, 64)
	}
	if whole, _, _ := strings.Cut(digits, "."); len(whole) >= unixMilliDigits { // a fraction of a millisecond
		digits = whole
	}
	return jsondec.ParseTime(field, digits)
}

// readKey reads a string, or the digits of a whole number; given is false for null.
func (r *Request) readKey(field string) (key []byte, given bool, err error) {
	if r.Peek() != '"' {
		ahead := r.Reader
		v, _ := ahead.Value() // ReadString reports its error
		if number := numericKey.FindSubmatch(v); number != nil {
			r.Reader = ahead
			return number[1], true, nil
		}
	}
	return r.ReadString(field)
}
