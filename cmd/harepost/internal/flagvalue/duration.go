package flagvalue

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/internal/pasted"
)

// daysAndWeeks are the units that time.ParseDuration does not have. A week has seven days
// and a day 24 hours.
var daysAndWeeks = regexp.MustCompile(`([0-9]*\.?[0-9]+)([dw])`)

var (
	isoDuration = regexp.MustCompile(strings.ReplaceAll(`^p(Nw)?(Nd)?(?:t(Nh)?(Nm)?(Ns)?)?$`, "N", `[0-9.]+`))
	unitWord    = regexp.MustCompile(`([0-9]) ?(?:(w)eeks?|(d)ays?|(h)(?:ou)?rs?|(m)in(?:ute)?s?|(s)ec(?:ond)?s?|([wdhms]|ms))\b,? ?`)
	calendar    = regexp.MustCompile(`^[Pp][^Tt]*[YyMm]|[0-9] ?(?:M\b|(?i:mo|y))`)
)

// ParseDuration is time.ParseDuration with days and weeks, as in 7d and 1d12h, with units in words,
// as in "1 day 12 hours", and with ISO 8601, as in P1DT12H.
func ParseDuration(s string) (time.Duration, error) {
	text := strings.Join(strings.Fields(pasted.Unquote(s)), " ")
	if m := isoDuration.FindStringSubmatch(strings.ToLower(text)); m != nil {
		text = strings.Join(m[1:], "")
	} else if calendar.MatchString(text) {
		return 0, fmt.Errorf("invalid duration %q: months and years differ in length; give days, as in 30d, or minutes, as in 15m", s)
	}
	text = unitWord.ReplaceAllString(strings.ToLower(text), "$1$2$3$4$5$6$7")
	inHours := daysAndWeeks.ReplaceAllStringFunc(text, func(part string) string {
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
