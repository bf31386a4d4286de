package timezone

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

const vancouver, later = "America/Vancouver", "9999a"

var january = time.Date(2027, 1, 15, 12, 0, 0, 0, time.UTC)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantOffset(t *testing.T, r *Rules, name, want string) {
	t.Helper()
	zone, known := r.Load(name)
	if !known {
		t.Errorf("%s is unknown", name)
	} else if got := january.In(zone).Format("-07"); got != want {
		t.Errorf("%s is at %s in January 2027, want %s", name, got, want)
	}
}

func builtInFile(t *testing.T, name string) string {
	t.Helper()
	file, err := fs.ReadFile(builtIn(), name)
	check(t, err)
	return string(file)
}

// write changes files in a folder. An empty text deletes one.
func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path)))
		if text != "" {
			check(t, os.WriteFile(path, []byte(text), 0o644))
		}
	}
}

// newMachine returns a folder with all zones and no release, in which Vancouver is at -08.
func newMachine(t *testing.T) string {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, builtIn()))
	write(t, dir, map[string]string{versionFile: "", vancouver: builtInFile(t, "America/Los_Angeles")})
	return dir
}

func TestBuiltInRulesHaveTheChangesOf2026(t *testing.T) {
	r := choose("", nil)
	if r.Version < "2026f" || r.Origin != BuiltIn || len(r.Problems) > 0 {
		t.Errorf("the rules are %s, %s, with %v", r.Version, r.Origin, r.Problems)
	}
	for name, want := range map[string]string{
		vancouver: "-07", "Canada/Pacific": "-07", "America/Edmonton": "-06", "Canada/Mountain": "-06", "America/Yellowknife": "-06",
		"America/Inuvik": "-06", "America/Winnipeg": "-05", "America/Havana": "-04", "Cuba": "-04", "Africa/Casablanca": "+00", "Africa/El_Aaiun": "+00",
		"America/Los_Angeles": "-08", "Europe/Berlin": "+01",
	} {
		wantOffset(t, r, name, want)
	}
}

func TestBuiltInRulesHaveLinksAndLegacyNames(t *testing.T) {
	r := choose("", nil)
	r.loadOther = func(string) (*time.Location, error) { return nil, fs.ErrNotExist } // as in the container image
	for name, want := range map[string]string{
		"US/Pacific": "-08", "Asia/Calcutta": "+05", "Europe/Kiev": "+02", "EST5EDT": "-05", "CET": "+01", "Etc/GMT+8": "-08", "Factory": "+00", "UTC": "+00", "": "+00",
	} {
		wantOffset(t, r, name, want)
	}
	names := namesIn(builtIn())
	if len(names) < 598 { // of release 2025c
		t.Errorf("there are only %d zones", len(names))
	}
	for _, name := range names {
		if zone, known := r.Load(name); !known || zone.String() != name || !isIntact([]byte(builtInFile(t, name))) {
			t.Errorf("%s loads as %v", name, zone)
		}
	}
	for _, name := range []string{"Local", "America", "america/vancouver", "../UTC", "/UTC", versionFile, "Mars/Base"} {
		if _, known := r.Load(name); known {
			t.Errorf("%q is a zone", name)
		}
	}
}

func TestMachineWinsOnlyWithALaterRelease(t *testing.T) {
	dir, same := newMachine(t), choose("", nil).Version
	for _, c := range []struct{ text, version, want, problem string }{
		{"# version 9999a\n# redo posix_only\n", "", later, ""},
		{"# version 9999a-rearguard\n", "", later, ""},
		{"# version 9999a-12-g0123abc-dirty\n", "", later, ""},
		{"", "9999a\n", later, ""},
		{"", "9999a\r\n", later, ""},
		{"# version unknown\n", "9999za", "9999za", ""},
		{"# version " + same + "\n", "", same, ""},
		{"# version 2025b\n", "", same, "its release 2025b is older than " + same},
		{"# version 2025b\n", later, same, "its release 2025b is older"},
		{"# version unknown\n", "", same, "does not state its release"},
		{"\x00\x00\x00", "latest", same, "does not state its release"},
		{"", "99999", same, "does not state its release"},
		{"", "", same, "does not state its release"},
	} {
		write(t, dir, map[string]string{textFile: c.text, versionFile: c.version})
		given, usual := choose(dir, nil), choose("", []string{filepath.Join(dir, "missing"), dir})
		origin, path, offset := Machine, dir, "-08"
		if c.want == same {
			origin, path, offset = BuiltIn, "", "-07"
		}
		for _, r := range []*Rules{given, usual} {
			if r.Version != c.want || r.Origin != origin || r.Path != path {
				t.Errorf("%q, %q: the rules are %s, %s, from %q", c.text, c.version, r.Version, r.Origin, r.Path)
			}
			wantOffset(t, r, vancouver, offset)
		}
		if got := fmt.Sprint(given.Problems); (got == "[]") != (c.problem == "") || !strings.Contains(got, c.problem) || len(usual.Problems) > 0 {
			t.Errorf("%q, %q: the problems are %s with ZONEINFO, and %v without", c.text, c.version, got, usual.Problems)
		}
	}
}

func TestLatestOfSeveralSourcesWins(t *testing.T) {
	older, newer := t.TempDir(), t.TempDir()
	write(t, older, map[string]string{versionFile: "9998z", vancouver: builtInFile(t, "Etc/GMT+1")})
	write(t, newer, map[string]string{versionFile: later, vancouver: builtInFile(t, "Etc/GMT+2")})
	wantOffset(t, choose(older, []string{newer}), vancouver, "-02")
	wantOffset(t, choose(newer, []string{older}), vancouver, "-02")
}

func TestUnusableZoneinfoIsReported(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"cut.zip": builtInZip[:1000], "empty/" + versionFile: later})
	for name, want := range map[string]string{"missing": "is not used", "cut.zip": "not a valid zip file", "empty": "are missing or damaged"} {
		r := choose(filepath.Join(dir, name), nil)
		if r.Origin != BuiltIn || !strings.Contains(fmt.Sprint(r.Problems), want) {
			t.Errorf("%s: the rules are %s, with %v", name, r.Origin, r.Problems)
		}
	}
}

func TestLaterReleaseWithGaps(t *testing.T) {
	dir, tokyo := newMachine(t), builtInFile(t, "Asia/Tokyo")
	write(t, dir, map[string]string{
		textFile:         "# version 9999a\nL America/Vancouver Canada/Pacific\nL Asia/Kolkata Asia/Calcutta\n",
		"Canada/Pacific": "", "Asia/Calcutta": "", "EST5EDT": "", // in Debian's tzdata-legacy
		"America/Newtown": builtInFile(t, "Etc/GMT+3"), "SECURITY": "a text", "Europe/Berlin": tokyo,
	})
	r := choose("", []string{dir})
	write(t, dir, map[string]string{vancouver: "an update in progress"})
	for name, want := range map[string]string{
		vancouver: "-08", "Canada/Pacific": "-08", "Asia/Calcutta": "+05", "EST5EDT": "-05", "America/Newtown": "-03", "Europe/Berlin": "+09",
	} {
		wantOffset(t, r, name, want)
	}
	if len(r.Problems) > 0 {
		t.Errorf("the problems are %v", r.Problems)
	}

	write(t, dir, map[string]string{vancouver: tokyo})
	footerAt := strings.LastIndex(tokyo[:len(tokyo)-1], "\n")
	for _, damaged := range []string{"", "TZif", tokyo[:len(tokyo)/2], tokyo[:footerAt], tokyo[:footerAt+1], tokyo[:len(tokyo)-1], strings.Repeat("\x00", len(tokyo))} {
		write(t, dir, map[string]string{"Europe/Berlin": damaged})
		r := choose("", []string{dir})
		wantOffset(t, r, "Europe/Berlin", "+01")
		if r.Version != later || !strings.Contains(fmt.Sprint(r.Problems), "1 of the zones are missing or damaged, such as Europe/Berlin") {
			t.Errorf("with %d bytes, the rules are %s, with %v", len(damaged), r.Version, r.Problems)
		}
	}
}

func TestOldMachineSuppliesOnlyUnlistedNames(t *testing.T) {
	r := choose("", nil)
	r.loadOther = func(name string) (*time.Location, error) { return time.FixedZone(name, -8*3600), nil }
	for name, want := range map[string]string{vancouver: "-07", "America/VANCOUVER": "-07", "US/Pacific-New": "-08"} {
		wantOffset(t, r, name, want)
	}
}

func TestLocalNameFollowsTZAndTheLink(t *testing.T) {
	for tz, want := range map[string]string{
		vancouver: vancouver, ":" + vancouver: vancouver, "": "", "/none/zoneinfo/" + vancouver: vancouver, "/none/zone": "",
	} {
		if got := localName(func(string) (string, bool) { return tz, true }, "unused"); got != want {
			t.Errorf("TZ=%s selects %q, want %q", tz, got, want)
		}
	}
	for target, want := range map[string]string{
		"../usr/share/zoneinfo/" + vancouver: vancouver, "/var/db/timezone/zoneinfo/" + vancouver: vancouver, "/usr/share/zoneinfo/Etc/UTC": "", "copy": "",
	} {
		link := filepath.Join(t.TempDir(), "localtime")
		if err := os.Symlink(target, link); err != nil {
			if runtime.GOOS == "windows" {
				t.Skip(err) // it needs a privilege
			}
			t.Fatal(err)
		}
		if got := localName(func(string) (string, bool) { return "", false }, link); got != want {
			t.Errorf("a link to %s selects %q, want %q", target, got, want)
		}
	}
}

func TestRenewIsReproducibleAndOnlyGoesForward(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "zoneinfo.zip")
	check(t, errors.Join(os.CopyFS(dir, builtIn()), os.WriteFile(file, []byte(builtInZip), 0o644)))
	for _, c := range []struct {
		change map[string]string
		want   string // in the error
	}{
		{nil, ""},
		{map[string]string{versionFile: "2025c"}, "is older than the built-in"},
		{map[string]string{versionFile: ""}, "does not state its release"},
		{map[string]string{versionFile: later, "US/Pacific": ""}, "such as US/Pacific"},
	} {
		write(t, dir, c.change)
		if _, err := Renew(file, dir); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("with %q: %v", c.change, err)
		}
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, []byte(builtInZip)) {
			t.Fatalf("with %q, the file has changed (%v)", c.change, err)
		}
	}
	write(t, dir, map[string]string{"US/Pacific": builtInFile(t, "Etc/GMT+2")})
	_, err := Renew(file, dir)
	check(t, err)
	wantOffset(t, choose(file, nil), "US/Pacific", "-02")
}
