package offline

import (
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/internal/phrase"
)

// A RestoreReport is the result of a restore. Its own fields describe the backup.
type RestoreReport struct {
	backup.Manifest
	Restored restored `json:"restored"`

	files int
	bytes int64
}

// A restored describes the new data.
type restored struct {
	reach
	Lineage string `json:"lineage"`
	IsCopy  bool   `json:"copy"`
}

// millisLayout shows a time in the log, as precisely as --at can choose.
const millisLayout = "2006-01-02T15:04:05.000Z07:00"

// maxUndoneLines bounds the list for a person. --json has all.
const maxUndoneLines = 50

func (r *RestoreReport) print(sh *terminal.Shell, dir string) {
	fmt.Fprintf(sh.Out, "%s  %s in %d files, as of log index %d, taken %s\n", terminal.PainterFor(sh.Out).Bold(dir),
		phrase.Bytes(r.bytes), r.files, r.Index, r.CreatedAt.Format(time.RFC3339))
	r.Restored.print(sh, &r.Manifest)
	if undone := r.Restored.Undone; len(undone) > 0 {
		fmt.Fprintf(sh.Out, "This undoes %s. Repeat those that should hold:\n", phrase.Plural(len(undone), "erasure or revocation", "erasures or revocations"))
		for _, u := range undone[:min(len(undone), maxUndoneLines)] {
			if u.AppID == u.ID {
				u.AppID = ""
			}
			facts := strings.Fields(strings.Join([]string{string(u.Action), u.ID, u.AppID, u.AccountID}, " "))
			if u.Name != "" {
				facts = append(facts, fmt.Sprintf("%q", u.Name))
			}
			fmt.Fprintf(sh.Out, "  %s  %s\n", u.At.Format(millisLayout), terminal.Printable(strings.Join(facts, "  ")))
		}
		if more := len(undone) - maxUndoneLines; more > 0 {
			fmt.Fprintf(sh.Out, "  and %d more, which --json lists\n", more)
		}
	}
}

// print says how far the shipped log has led, if anywhere.
func (r *reach) print(sh *terminal.Shell, m *backup.Manifest) {
	if r.Index > m.Index || r.Until.After(m.CreatedAt) {
		fmt.Fprintf(sh.Out, "With the continuous backup, the data reaches up to %s, log index %d.\n", r.Until.Format(millisLayout), r.Index)
	}
}

// warn prints what the operator must know, also beside JSON.
func (r *RestoreReport) warn(sh *terminal.Shell) {
	if to := &r.Restored; to.Gap != "" {
		fmt.Fprintf(sh.Err, "%s the data is whole only up to %s: %s. Later erasures and revocations are undone too, and may not all be named.\n",
			terminal.PainterFor(sh.Err).Yellow("Warning:"), to.Until.Format(millisLayout), terminal.Printable(to.Gap))
	}
	if r.Encrypted {
		fmt.Fprintln(sh.Err, "The data is encrypted: start the server with the original --encryption-key-file.")
	}
	if r.Restored.IsCopy {
		fmt.Fprintln(sh.Err, "This is a copy: its server can be read and searched, and sends nothing until `harepost activate`.")
	}
}
