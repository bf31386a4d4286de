package svixcmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

// cell returns a cell that shows "-" for an empty text.
func cell(text string) terminal.Cell { return terminal.Plain(cmp.Or(text, "-")) }

func timeCell(t time.Time) terminal.Cell { return terminal.Plain(terminal.TimeText(&t)) }

func printMetadata(sh *terminal.Shell, metadata map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		terminal.PrintField(sh, "metadata", key+"="+metadata[key])
	}
}

// pollingText stands for the URL of a polling endpoint, which is a placeholder.
const pollingText = "(polling)"

// targetText formats an endpoint's URL, without its credentials.
func targetText(url string) string {
	if url == fanout.PollingURL {
		return pollingText
	}
	return weburl.Mask(url)
}

// filterText formats an endpoint's event types or channels.
func filterText(list []string) string { return cmp.Or(strings.Join(list, ","), "all") }
