package timezone

import (
	"os"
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
