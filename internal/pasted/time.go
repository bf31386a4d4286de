package pasted

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The errors of Time.
var (
	ErrNoTime = errors.New("it is not an RFC 3339 date such as 2026-06-10T14:22:10Z")

	errNoZone   = errors.New("it has no time zone: add Z for UTC, or an offset such as +02:00")
	errNoClock  = errors.New("it has no time of day and no time zone: add T00:00:00Z for midnight in UTC")
	errZoneName = errors.New("the name of its time zone has several meanings: write an offset such as +02:00, or Z for UTC")
	errDayOrder = errors.New("its day and month can be read in either order: write the year first, as in 2026-06-10T14:22:10Z")
)

// Time reads a point in time: RFC 3339, its variants in ISO 8601, databases and logs, an English date
// of HTTP, mail, JavaScript or date(1), or Unix time in seconds or a smaller unit.
//
// A time without a zone is read in local, and refused if that is nil. A year outside 0 to 9999 in UTC
// is refused, because the time could not be formatted again. A local time that the clocks skip moves
// forward by as much as they do.
func Time(text string, local *time.Location) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		if t, err = otherTime(text, local); err != nil {
			return time.Time{}, err
		}
	}
	if year := t.UTC().Year(); year < 0 || year > 9999 {
		return time.Time{}, ErrNoTime
	}
	return t, nil
}

// maxTimeBytes bounds the work of the patterns below.
const maxTimeBytes = 200

var (
	// The number of digits gives the unit. That covers the years 2001 to 2286.
	unixTime = regexp.MustCompile(`^([1-9]\d{9})(?:\.(\d+)|((?:\d{3}){0,3}))$`)

	isoTime     = regexp.MustCompile(`^(\d{4})[-/]?(\d\d)[-/]?(\d\d)(?:[T _](\d\d?):?(\d\d)(?::?(\d\d)([.,]\d+)?)?(.*))?$`)
	englishTime = regexp.MustCompile(`^(?:[A-Z]{3},? )?(\d\d? [A-Z]{3}|[A-Z]{3} \d\d?)(?: (\d{4}))? (\d\d:\d\d:\d\d)(.*?)(?: ([12]\d{3})( .*)?)?$`)
	yearLast    = regexp.MustCompile(`^\d\d?[-./]\d\d?[-./]\d\d`)

	// An offset has a space as its sign if a "+" was not escaped in a query. Go, Java and JavaScript
	// write the zone's name after it.
	utcZone    = regexp.MustCompile(`^ ?(?:Z|UTC|GMT)(?:\[(?:ETC/)?UTC\])?$`)
	offsetZone = regexp.MustCompile(`^(?: ?(?:UTC|GMT)?([-+])|(?: GMT)? )(\d\d)(?::?(\d\d))?(?: (?:[A-Z]{3,5}|[-+]\d+)(?: M=.*)?| \(.*\)|\[.*\])?$`)
	namedZone  = regexp.MustCompile(`^ ?[A-Z]{3,5}$`)
)

func otherTime(text string, local *time.Location) (time.Time, error) {
	if len(text) > maxTimeBytes {
		return time.Time{}, ErrNoTime
	}
	text = strings.Join(strings.FieldsFunc(Unquote(text), IsInvisible), " ")
	text = strings.ToUpper(strings.ReplaceAll(text, "−", "-"))
	if m := unixTime.FindStringSubmatch(text); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64) // the pattern has digits only
		nanos, _ := strconv.ParseInt((m[2] + m[3] + "000000000")[:9], 10, 64)
		return time.Unix(seconds, nanos).UTC(), nil
	}
	if m := isoTime.FindStringSubmatch(text); m != nil {
		clock := cmp.Or(m[4], "00") + ":" + cmp.Or(m[5], "00") + ":" + cmp.Or(m[6], "00") + m[7]
		t, err := inZone("20060102 15:04:05", m[1]+m[2]+m[3]+" "+clock, m[8], local)
		if errors.Is(err, errNoZone) && m[4] == "" {
			err = errNoClock
		}
		return t, err
	}
	if m := englishTime.FindStringSubmatch(text); m != nil {
		layout := "Jan 2 2006 15:04:05"
		if m[1][0] <= '9' {
			layout = "2 Jan 2006 15:04:05"
		}
		return inZone(layout, m[1]+" "+m[2]+m[5]+" "+m[3], m[4]+m[6], local)
	}
	if yearLast.MatchString(text) {
		return time.Time{}, errDayOrder
	}
	return time.Time{}, ErrNoTime
}

// inZone parses a date and time, which are followed by zone.
func inZone(layout, text, zone string, local *time.Location) (time.Time, error) {
	var refusal error
	switch m := offsetZone.FindStringSubmatch(zone); {
	case m != nil:
		layout, text = layout+" -0700", text+" "+cmp.Or(m[1], "+")+m[2]+cmp.Or(m[3], "00")
	case utcZone.MatchString(zone):
		local = time.UTC
	case namedZone.MatchString(zone):
		refusal = errZoneName
	case zone != "":
		refusal = ErrNoTime
	case local == nil:
		refusal = errNoZone
	}
	t, err := time.ParseInLocation(layout, text, cmp.Or(local, time.UTC))
	if err != nil {
		return time.Time{}, ErrNoTime
	}
	if zone == "" { // west of Greenwich, Go reads a skipped 02:30 as 01:30
		asked, _ := time.Parse(layout, text)
		_, offset := t.Zone()
		t = t.Add(max(asked.Sub(t)-time.Duration(offset)*time.Second, 0))
	}
	return t, refusal
}
