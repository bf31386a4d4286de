package timezone

import (
	"archive/zip"
	_ "embed"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

//go:embed zoneinfo.zip
var builtInZip string

// builtIn returns the files that the program contains.
var builtIn = sync.OnceValue(func() fs.FS {
	files, err := zip.NewReader(strings.NewReader(builtInZip), int64(len(builtInZip)))
	if err != nil {
		panic("timezone: the built-in rules are damaged: " + err.Error())
	}
	return files
})

// The origins of rules.
const (
	BuiltIn = "built-in"
	Machine = "machine"
)

// machineFolders has the usual folder of Linux, macOS and the BSDs, and the folders of Solaris and NixOS.
var machineFolders = []string{"/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/etc/zoneinfo"}

// maxLoaded bounds the cache. The database has about 600 names, but some file systems ignore case.
const maxLoaded = 2048

// Rules are one release of the time zone database.
type Rules struct {
	Version  string  // such as "2026f"
	Origin   string  // BuiltIn or Machine
	Path     string  // of the machine's files, if they are used
	Problems []error // with the machine's files; an operator should see them

	files     map[string][]byte // the machine's zones; the others are built in
	loadOther func(name string) (*time.Location, error)

	mu     sync.Mutex
	loaded map[string]*time.Location
}

var current = sync.OnceValue(func() *Rules { return choose(os.Getenv("ZONEINFO"), machineFolders) })

// Current returns the newest rules among the built-in ones, $ZONEINFO and the machine's usual folders.
func Current() *Rules { return current() }

// choose returns the newest rules. Only the path that the operator has given is expected to be usable.
func choose(given string, usual []string) *Rules {
	version, _ := versionOf(builtIn()) // a test holds that they have one
	r := &Rules{Version: version, Origin: BuiltIn, loadOther: time.LoadLocation, loaded: make(map[string]*time.Location)}
	if given != "" {
		if err := r.useIfNewer(given); err != nil {
			r.Problems = append(r.Problems, fmt.Errorf("ZONEINFO=%q is not used: %w", given, err))
		}
	}
	for _, path := range usual {
		_ = r.useIfNewer(path) // most machines have older rules, or none
	}
	return r
}

// useIfNewer switches to the rules at path if they are a later release. The same release is no error.
func (r *Rules) useIfNewer(path string) error {
	source, version, err := open(path)
	switch {
	case err != nil || version == r.Version:
		return err
	case version < r.Version:
		return fmt.Errorf("its release %s is older than %s: update it, or unset the variable", version, r.Version)
	}
	files, lacking := readZones(source, namesIn(builtIn()))
	// Debian has some zones without an area, such as EST5EDT, only in the package tzdata-legacy.
	lacking = slices.DeleteFunc(lacking, func(name string) bool { return !strings.Contains(name, "/") })
	if len(lacking) > 0 {
		r.Problems = append(r.Problems, fmt.Errorf("in %s, %d of the zones are missing or damaged, such as %s, and keep the built-in rules: install its files again",
			path, len(lacking), lacking[0]))
	}
	if len(files) > 0 {
		r.Version, r.Origin, r.Path, r.files = version, Machine, path, files
	}
	return nil
}

// Load returns the zone with a name such as Europe/Berlin, or UTC for "".
func (r *Rules) Load(name string) (_ *time.Location, known bool) {
	if name == "" || name == "UTC" {
		return time.UTC, true
	}
	r.mu.Lock()
	zone := r.loaded[name]
	r.mu.Unlock()
	if zone != nil || name == "Local" || !zoneName.MatchString(name) {
		return zone, zone != nil
	}
	name = strings.Clone(name) // it may be a part of a request
	zone, err := r.parse(name)
	if err != nil {
		zone, err = r.loadUnlisted(name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && len(r.loaded) < maxLoaded {
		r.loaded[name] = zone
	}
	return zone, err == nil
}

// File returns one of the release's zones in the TZif format. The caller must not change it.
func (r *Rules) File(name string) ([]byte, error) {
	if file := r.files[name]; file != nil {
		return file, nil
	}
	return fs.ReadFile(builtIn(), name)
}

// Environ returns the variables with which a child process chooses these rules. It is not nil.
func (r *Rules) Environ() []string {
	if r.Path == "" {
		return []string{}
	}
	return []string{"ZONEINFO=" + r.Path}
}

func (r *Rules) parse(name string) (*time.Location, error) {
	file, err := r.File(name)
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(name, file)
}

// loadUnlisted returns a zone that only the machine has, which a stored schedule may name.
func (r *Rules) loadUnlisted(name string) (*time.Location, error) {
	zone, err := r.loadOther(name)
	if err != nil {
		return nil, err
	}
	if listed := Spell(name); strings.EqualFold(listed, name) { // the file system ignores case
		return r.parse(listed)
	}
	return zone, nil
}

// Spell returns the built-in name that is name in any case, or else one that ends with it, or "".
func Spell(name string) string { return spellings()[strings.ToLower(name)] }

var spellings = sync.OnceValue(func() map[string]string {
	byLower := make(map[string]string)
	for _, name := range namesIn(builtIn()) {
		lower := strings.ToLower(name)
		if city := lower[strings.LastIndex(lower, "/")+1:]; byLower[city] == "" {
			byLower[city] = name
		}
		byLower[lower] = name
	}
	return byLower
})
