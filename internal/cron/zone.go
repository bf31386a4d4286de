package cron

import (
	"math"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // the container image has no zone files
)

const zoneRule = "it must be a name from the IANA database with its capitals, such as Europe/Berlin or UTC"

// zoneName excludes the files that only some machines have, such as localtime and posix/Japan.
var zoneName = regexp.MustCompile(`^[A-Z][\w+-]{0,20}(/[A-Z][\w+-]{0,20}){0,2}$`)

// maxZones bounds the cache. The database has about 600 names, but some file systems ignore case.
const maxZones = 2048

// zones caches the loaded zones, because time.LoadLocation reads a file each time.
var zones = struct {
	sync.Mutex
	byName map[string]*time.Location
}{byName: make(map[string]*time.Location)}

// loadZone returns the zone with a name, or UTC for "".
func loadZone(name string) (_ *time.Location, known bool) {
	if name == "" {
		return time.UTC, true
	}
	zones.Lock()
	zone := zones.byName[name]
	zones.Unlock()
	if zone != nil || name == "Local" || !zoneName.MatchString(name) {
		return zone, zone != nil
	}
	name = strings.Clone(name) // it may be a part of a request
	zone, err := time.LoadLocation(name)
	zones.Lock()
	defer zones.Unlock()
	if err == nil && len(zones.byName) < maxZones {
		zones.byName[name] = zone
	}
	return zone, err == nil
}

// A period is a span of time in which a zone has one offset. All fields are seconds.
type period struct {
	start, end int64 // Unix times; end is exclusive
	offset     int64
}

const noStart = math.MinInt64

// periodAt returns the period that contains a Unix time.
func periodAt(zone *time.Location, at int64) period {
	t := time.Unix(at, 0).In(zone)
	_, offset := t.Zone()
	p := period{start: noStart, end: math.MaxInt64, offset: int64(offset)}
	start, end := t.ZoneBounds()
	if !start.IsZero() {
		p.start = start.Unix()
	}
	if !end.IsZero() {
		p.end = end.Unix()
	}
	if p.end <= at { // beyond a zone's table, ZoneBounds ends a leap year after 365 days
		p.end = at - mod(at, daySeconds) + daySeconds
	}
	return p
}

// mod returns the remainder that is not negative.
func mod(a, b int64) int64 { return (a%b + b) % b }
