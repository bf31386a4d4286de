package timezone

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// SetLocal gives time.Local the current rules. A program calls it before it starts goroutines.
func SetLocal() {
	if runtime.GOOS == "windows" { // it has its own names and rules
		return
	}
	if name := localName(os.LookupEnv, "/etc/localtime"); name != "" {
		if zone, known := Current().Load(name); known {
			time.Local = zone
		}
	}
}

// utcNames are the values of $TZ that mean UTC, although Go finds no file for them.
var utcNames = regexp.MustCompile(`(?i)^:?((UTC|GMT)([-+]?0+)?|/etc/localtime)?$`)

// Local returns time.Local, or nil and an error if Go has put UTC in place of a $TZ that it cannot read.
func Local() (*time.Location, error) {
	tz := os.Getenv("TZ")
	if time.Local != time.UTC && time.Local.String() == "UTC" && !utcNames.MatchString(tz) {
		return nil, fmt.Errorf("the variable TZ is %q, which is no known zone: set it to a name such as Asia/Tokyo", tz)
	}
	return time.Local, nil
}

// localName returns the name of the zone that $TZ or a link such as /etc/localtime selects, or ""
// to leave the choice to Go.
func localName(lookupEnv func(string) (string, bool), link string) string {
	if tz, isSet := lookupEnv("TZ"); isSet {
		if link = strings.TrimPrefix(tz, ":"); !strings.HasPrefix(link, "/") {
			return link
		}
	}
	if target, err := os.Readlink(link); err == nil {
		link = target
	}
	// A container's link points to UTC, and the host's zone may be mounted over that file.
	if _, name, _ := strings.Cut(link, "/zoneinfo/"); !strings.HasSuffix(name, "UTC") {
		return name
	}
	return ""
}
