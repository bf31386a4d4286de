package bench

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/report"
)

func TestTextNamesTheWrittenFilesAndAdvisesOtherFlags(t *testing.T) {
	dir := t.TempDir()
	page, data := filepath.Join(dir, "r.html"), filepath.Join(dir, "r.json")
	f := func(basics Basics, want string) {
		t.Helper()
		var b strings.Builder
		(&Options{Basics: basics}).write(&report.Report{}, &b)
		if _, got, _ := strings.Cut(b.String(), "\ndetails     "); got != want {
			t.Errorf("the details are %q, want %q", got, want)
		}
	}
	f(Basics{}, "add --html FILE for all metrics with plots, or --output FILE for JSON\n")
	f(Basics{HTML: page}, "written to "+page+"\n")
	f(Basics{HTML: page, Output: data}, "written to "+page+" and "+data+"\n")
	f(Basics{HTML: filepath.Join(dir, "absent", "r.html")}, "")
	f(Basics{HTML: page, JSON: true}, "")
}
