// Package globals gives scripts the parts of Node that QuickJS lacks: locales, URLs and base64.
//
// [Set.Install] adds them to an interpreter. If a script gets a result that may differ from Node's
// result, a warning is added to the job's [Warnings]. `make locales` regenerates the locale tables and
// the results that the tests expect.
//
// QuickJS's Intl has only en-US, and ICU would need cgo. The package therefore has locale tables: 320
// KB of formatting patterns and sort orders that were recorded from Node's output.
//
// The package has no goroutines. Its tables are read on first use, and shared by all interpreters.
package globals

import (
	"cmp"
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"modernc.org/quickjs"
	"modernc.org/quickjs/intl"
)

var (
	//go:embed locales.js
	localesSource string
	//go:embed web.js
	webSource string
)

// A Set says which globals an interpreter has. Each part makes it larger, so scripts get only what they name.
type Set struct{ locales, web bool }

// For returns the globals that a script's code mentions.
func For(code string) Set {
	mentions := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(code, word) })
	}
	return Set{mentions("Intl", "toLocale", "localeCompare"), mentions("URL", "btoa", "atob", "TextEncoder", "TextDecoder")}
}

// Install adds the globals to a new interpreter. Its scripts add to warnings, which the caller empties.
func (s Set) Install(vm *quickjs.VM, warnings *Warnings) error {
	if s == (Set{}) {
		return nil
	}
	err := vm.RegisterHostFunc("host", warnings.host)
	run := func(source string) {
		if err == nil {
			_, err = vm.Eval(source, quickjs.EvalGlobal)
		}
	}
	if s.locales && err == nil {
		err = intl.Register(vm, intl.TimeZone("UTC"))
		run(localesSource + "(host)")
	}
	if s.web {
		run(webSource + "(host)")
	}
	run("delete globalThis.host")
	return err
}

// host serves locales.js and web.js. Its arguments are texts, of which the first names the function.
func (w *Warnings) host(values []any) (any, error) {
	var args [4]string
	for i := range min(len(values), len(args)) {
		args[i], _ = values[i].(string)
	}
	switch args[0] {
	case "table":
		return tableOf(args[1]), nil
	case "lookUp":
		return lookUp(args[1], args[2]), nil
	case "sortKey":
		return sortKey(cmp.Or(tableOf(args[1]), "en"), args[2], args[3]), nil
	case "warnOfLocale":
		name := "a locale"
		if shortTag.MatchString(args[1]) {
			name = "the locale " + args[1]
		}
		w.add("the script uses %s, which is not supported, and got the result of %s: choose another locale, or format the value in the script", name, args[2])
	case "warnOfOption":
		w.add("the script uses %s, which is not supported in %s: check the result, which may differ from Node's", args[1], args[2])
	default:
		if text, err := conversions[args[0]](args[1]); err == nil {
			return text, nil
		}
	}
	return nil, nil
}

// shortTag matches a locale that a warning may show. Another may be any text of a payload or variable.
var shortTag = regexp.MustCompile(`^[a-z]{2,3}(-[A-Z][a-z]{3})?(-[A-Z]{2}|-\d{3})?$`)

// Warnings are the sentences about one job of an interpreter. They have no data of the job.
type Warnings []string

const maxWarnings = 3

func (w *Warnings) add(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(*w) < maxWarnings && !slices.Contains(*w, text) {
		*w = append(*w, text)
	}
}
