package expected

import (
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// A recorder is a test that keeps its error.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Name() string                      { return "TestCommandsAreAsExpected" }
func (r *recorder) Errorf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestFileReportsRemovedAndAddedLines(t *testing.T) {
	t.Chdir(t.TempDir())
	compare := func(text string) string {
		r := &recorder{TB: t}
		File(r, "commands.txt", text)
		return r.message
	}
	*update = true
	compare("list\nsend\n")
	*update = false

	must.Equal(t, "the error for the same text", compare("list\nsend\n"), "")
	for text, want := range map[string]string{"list\n": ":\n- send\n", "list\nsend\ntop\n": ":\n+ top\n", "list\npost\n": ":\n- send\n+ post\n"} {
		if message := compare(text); !strings.HasSuffix(message, want) {
			t.Errorf("the error for %q is %q, want the end %q", text, message, want)
		}
	}
}
