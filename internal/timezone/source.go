package timezone

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A source is a folder or a zip file with one TZif file for each zone, and these files.
const (
	versionFile = "+VERSION"  // only the release; macOS has it
	textFile    = "tzdata.zi" // the release in its first line, and all links; most of Linux has it
)

var (
	// zoneName excludes the files that only some machines have, such as localtime and posix/Japan.
	zoneName = regexp.MustCompile(`^[A-Z][\w+-]{0,20}(/[A-Z][\w+-]{0,20}){0,2}$`)

	// versionLine allows a suffix such as -rearguard or -dirty. Releases sort as strings: 2026z, 2026za.
	versionLine = regexp.MustCompile(`^(?:# version )?(\d{4}[a-z]{1,3})\b`)

	// footer is the rule for the times after a file's table. Go accepts a file that is cut off in it.
	footer = regexp.MustCompile(`\n[ -~]*\n$`)
)

// maxFooterBytes is well above the longest footer, which has 44.
const maxFooterBytes = 128

var errNoVersion = errors.New("it does not state its release: it needs a file " + textFile + ", or " + versionFile + " with a text such as 2026f")

// open returns the source at a path, and its release.
func open(path string) (source fs.FS, version string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, "", err
	}
	source = os.DirFS(path)
	if !info.IsDir() {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, "", err
		}
		if source, err = zip.NewReader(bytes.NewReader(data), int64(len(data))); err != nil {
			return nil, "", err
		}
	}
	version, err = versionOf(source)
	return source, version, err
}

// versionOf returns the release of a source. If its files disagree, the older one counts.
func versionOf(source fs.FS) (string, error) {
	var versions []string
	for _, name := range []string{versionFile, textFile} {
		f, err := source.Open(name)
		if err != nil {
			continue
		}
		start, _ := io.ReadAll(io.LimitReader(f, 64)) // an unreadable file states nothing
		f.Close()
		if m := versionLine.FindSubmatch(start); m != nil {
			versions = append(versions, string(m[1]))
		}
	}
	if len(versions) == 0 {
		return "", errNoVersion
	}
	return slices.Min(versions), nil
}

// namesIn returns the files of a source that are named like zones.
func namesIn(source fs.FS) (names []string) {
	_ = fs.WalkDir(source, ".", func(name string, d fs.DirEntry, err error) error { // readZones reports the unreadable zones
		switch isZone := zoneName.MatchString(name); {
		case err != nil || name == ".":
		case d.IsDir() && !isZone:
			return fs.SkipDir
		case !d.IsDir() && isZone:
			names = append(names, name)
		}
		return nil
	})
	return names
}

// readZones returns the intact zones of a source, and the expected names that are not among them.
func readZones(source fs.FS, expected []string) (files map[string][]byte, lacking []string) {
	files = make(map[string][]byte)
	for _, name := range append(namesIn(source), expected...) {
		if files[name] != nil {
			continue
		}
		if file, err := fs.ReadFile(source, name); err == nil && isIntact(file) {
			files[name] = file
		}
	}
	// Debian lists links such as Canada/Pacific, but has their files only in the package tzdata-legacy.
	text, _ := fs.ReadFile(source, textFile) // it is optional
	for line := range strings.Lines(string(text)) {
		if link, ok := strings.CutPrefix(line, "L "); ok {
			if target, name, _ := strings.Cut(strings.TrimSpace(link), " "); files[name] == nil && files[target] != nil && zoneName.MatchString(name) {
				files[name] = files[target]
			}
		}
	}
	return files, slices.DeleteFunc(slices.Clone(expected), func(name string) bool { return files[name] != nil })
}

// isIntact reports whether a file is a whole zone. The format has no checksum.
func isIntact(file []byte) bool {
	_, err := time.LoadLocationFromTZData("", file)
	return err == nil && footer.Match(file[max(len(file)-maxFooterBytes, 0):])
}
