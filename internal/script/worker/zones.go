package worker

import (
	_ "unsafe" // for go:linkname

	"github.com/harepost/harepost/internal/timezone"
)

// setZoneFallback sets what time.LoadLocation calls if it can read no file. Go has this hook for
// time/tzdata, and a release without it would not link.
//
//go:linkname setZoneFallback time.registerLoadFromEmbeddedTZData
func setZoneFallback(func(name string) (string, error))

// useZoneRules gives Intl the rules that schedules have, and must precede confine. Intl gets its
// zones only from time.LoadLocation, and a confined process can open no file.
func useZoneRules() {
	rules := timezone.Current()
	setZoneFallback(func(name string) (string, error) {
		file, err := rules.File(name)
		return string(file), err
	})
}
