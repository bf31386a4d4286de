package timezone

import (
	"archive/zip"
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
)

// Renew replaces the zip file of the built-in rules with the zones at a path, and returns their
// release. It refuses an older release, and one that lacks a name. The same zones give the same bytes.
func Renew(file, from string) (version string, err error) {
	old, oldVersion, err := open(file)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", file, err)
	}
	source, version, err := open(from)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", from, err)
	}
	if version < oldVersion {
		return "", fmt.Errorf("release %s in %s is older than the built-in %s: use a newer one", version, from, oldVersion)
	}
	files, lacking := readZones(source, namesIn(old))
	if len(lacking) > 0 {
		return "", fmt.Errorf("in %s, %d of the zones that schedules may name are missing or damaged, such as %s: use a complete set, on Debian with tzdata-legacy",
			from, len(lacking), lacking[0])
	}
	files[versionFile] = []byte(version + "\n")

	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store}) // compression differs between releases of Go
		if err == nil {
			_, err = w.Write(files[name])
		}
		if err != nil {
			return "", err
		}
	}
	if err := archive.Close(); err != nil {
		return "", err
	}
	return version, os.WriteFile(file, packed.Bytes(), 0o644)
}
