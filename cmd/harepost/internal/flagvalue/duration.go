package flagvalue

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"time"

	"github.com/alecthomas/kong"
)

// daysAndWeeks are the units that time.ParseDuration does not have. A week has seven days
// and a day 24 hours.
var daysAndWeeks = regexp.MustCompile(`([0-9]*\.?[0-9]+)([dw])`)

// ParseDuration is time.ParseDuration with days and weeks, as in 7d and 1d12h.
func ParseDuration(s string) (time.Duration, error) {
	inHours := daysAndWeeks.ReplaceAllStringFunc(s, func(part string) string {
		hours := 24.0
		if part[len(part)-1] == 'w' {
			hours *= 7
		}
		n, _ := strconv.ParseFloat(part[:len(part)-1], 64) // the pattern has digits only
		return strconv.FormatFloat(n*hours, 'f', -1, 64) + "h"
	})
	d, err := time.ParseDuration(inHours)
	if err != nil {
		return 0, fmt.Errorf("invalid duration %q: give a number with a unit, as in 90s, 15m, 36h or 7d", s)
	}
	return d, nil
}

// DurationMapper makes kong read durations with ParseDuration.
var DurationMapper = kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(
	func(ctx *kong.DecodeContext, target reflect.Value) error {
		var text string
		if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
			return err
		}
		d, err := ParseDuration(text)
		if err == nil {
			target.SetInt(int64(d))
		}
		return err
	}))
