package cron

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/timezone"
)

// offsetName matches a zone such as UTC+2, GMT-0330 or +05:30.
var offsetName = regexp.MustCompile(`(?i)^(?:UTC|GMT)?_?([+-])_?(0?\d|1[0-4])(?::?(00|30|45))?$`)

// abbreviations has the zones that people mean by an abbreviation. The database has only a few
// abbreviations, and most of them are ambiguous or name half a year.
var abbreviations = map[string]string{
	"ET": "America/New_York", "EDT": "America/New_York", "CT": "America/Chicago", "CDT": "America/Chicago",
	"CST": "America/Chicago or Asia/Shanghai", "MT": "America/Denver", "MDT": "America/Denver",
	"PT": "America/Los_Angeles", "PST": "America/Los_Angeles", "PDT": "America/Los_Angeles", "BRT": "America/Sao_Paulo",
	"BST": "Europe/London", "CEST": "Europe/Berlin", "EEST": "Europe/Athens", "MSK": "Europe/Moscow",
	"IST": "Asia/Kolkata, Asia/Jerusalem or Europe/Dublin", "JST": "Asia/Tokyo", "KST": "Asia/Seoul", "SGT": "Asia/Singapore",
	"AEST": "Australia/Sydney or Australia/Brisbane", "AEDT": "Australia/Sydney", "NZST": "Pacific/Auckland", "NZDT": "Pacific/Auckland",
}

// cleanZone returns the name of a zone as one word.
func cleanZone(name string) string {
	return strings.Join(plainWords(name), "_")
}

// findZone returns the zone with a name in any case, or with an offset, or nil.
func findZone(given string) *time.Location {
	name, rules := cleanZone(given), timezone.Current()
	if m := offsetName.FindStringSubmatch(name); m != nil {
		hours, _ := strconv.Atoi(m[1] + m[2])
		minutes, _ := strconv.Atoi(m[1] + "0" + m[3])
		if seconds := 3600*hours + 60*minutes; seconds != 0 {
			return time.FixedZone(offsetText(seconds), seconds)
		} else if name != "GMT+0" && name != "GMT-0" {
			return time.UTC
		}
	}
	zone, known := rules.Load(name)
	if known {
		return zone
	}
	if strings.EqualFold(name, "Z") {
		return time.UTC
	}
	if listed := timezone.Spell(name); strings.EqualFold(listed, name) {
		zone, _ = rules.Load(listed)
	}
	return zone
}

// offsetText returns an offset in the form UTC+02:00.
func offsetText(seconds int) string {
	return time.Time{}.In(time.FixedZone("", seconds)).Format("UTC-07:00")
}

// suggestZone returns the zones that an unknown name may stand for, or "".
func suggestZone(name string) string {
	if name = cleanZone(name); abbreviations[strings.ToUpper(name)] != "" {
		return abbreviations[strings.ToUpper(name)]
	}
	return timezone.Spell(name[strings.LastIndex(name, "/")+1:])
}

// isZoneLike reports whether a word is a zone, or was meant as one.
func isZoneLike(word string) bool {
	return findZone(word) != nil || suggestZone(word) != ""
}

// zoneAdvice returns what to write instead of an unknown name.
func zoneAdvice(name string) string {
	const rule = "it must be a name from the IANA database"
	if meant := suggestZone(name); meant != "" {
		return fmt.Sprintf("%s: write %s", rule, meant)
	}
	return rule + ", such as Europe/Berlin or UTC"
}
