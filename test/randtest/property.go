package randtest

import (
	"flag"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// Check is rapid.Check with the seed that Seed returns, and without fail files. The -rapid.seed
// that a failure prints takes precedence, and begins with the failed case.
//
// The test must not be parallel, because rapid's settings are global.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	t.Chdir(t.TempDir()) // rapid first plays the fail files that it finds below the working directory
	defer setFlag(t, "rapid.nofailfile", "true")()
	if flag.Lookup("rapid.seed").Value.String() == "0" {
		defer setFlag(t, "rapid.seed", strconv.FormatUint(max(Seed(t), 1), 10))() // 0 asks rapid for a new seed
	}
	rapid.Check(t, property)
}

// setFlag changes a flag, and returns a function that restores it.
func setFlag(t *testing.T, name, value string) (restore func()) {
	t.Helper()
	before := flag.Lookup(name).Value.String()
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
	return func() { _ = flag.Set(name, before) } // the flag has had this value
}
