package globals

import (
	"compress/gzip"
	"embed"
	"io"
	"slices"
	"strings"
	"sync"
)

// The files are written by tools/locales/tables.js, which describes them. Their data is Unicode's
// CLDR, under the license in cldr/LICENSE.
//
//go:embed cldr/*.gz
var files embed.FS

// tables has a function for each locale that returns the sorted lines of its file.
var tables = sync.OnceValue(func() map[string]func() []string {
	all := map[string]func() []string{}
	entries, _ := files.ReadDir("cldr")
	for _, entry := range entries {
		all[strings.TrimSuffix(entry.Name(), ".gz")] = sync.OnceValue(func() []string {
			var text strings.Builder
			file, _ := files.Open("cldr/" + entry.Name())
			r, err := gzip.NewReader(file)
			if err == nil {
				_, err = io.Copy(&text, r)
			}
			if err != nil {
				panic(err) // the file is part of the program
			}
			return strings.Split(text.String(), "\n")
		})
	}
	return all
})

// tableOf returns the locale with a table that is nearest to a tag, or "" for an unknown language.
func tableOf(tag string) string {
	for tag != "" && tables()[tag] == nil {
		tag = tag[:max(strings.LastIndexByte(tag, '-'), 0)]
	}
	return tag
}

// lookUp returns the value of a key in a locale's table or its parents, or "".
func lookUp(locale, key string) string {
	language, _, _ := strings.Cut(locale, "-")
	key += "\t"
	for _, name := range [...]string{locale, language, "en"} {
		if load := tables()[name]; load != nil {
			lines := load()
			if i, _ := slices.BinarySearch(lines, key); i < len(lines) && strings.HasPrefix(lines[i], key) {
				return lines[i][len(key):]
			}
		}
	}
	return ""
}
