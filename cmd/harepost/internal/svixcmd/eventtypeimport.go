package svixcmd

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

type eventTypesImportCmd struct {
	apiFlags   `embed:""`
	File       string `arg:"" help:"The document, in JSON or YAML. - reads standard input."`
	DryRun     bool   `name:"dry-run" help:"Show the changes without making them."`
	ReplaceAll bool   `name:"replace-all" help:"Also archive the event types that the document lacks."`
}

// Help returns the text that kong shows below the usage line.
func (c *eventTypesImportCmd) Help() string {
	return `Each entry of webhooks or x-webhooks becomes an event type, with its description, schema and examples. All types change or none, and repeating an import changes nothing.`
}

// Run sends the document as text, so that the server's errors name its lines.
func (c *eventTypesImportCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if strings.HasPrefix(c.File, "http://") || strings.HasPrefix(c.File, "https://") {
		return exit.Usagef("the document must be a file: download it, or pipe it to `harepost event-types import -`")
	}
	text, err := flagvalue.ReadText(sh, "the document", "@"+strings.TrimPrefix(c.File, "@"))
	if err != nil {
		return err
	}
	body := fields{"specRaw": string(text), "dryRun": c.DryRun, "replaceAll": c.ReplaceAll}
	return view.Of(c.print).Show(sh, api, http.MethodPost, eventTypesRoute.Sub("/import/openapi"), body)
}

// A typeImport is the result of an import of event types.
type typeImport struct {
	Data struct {
		Created   []string `json:"created"`
		Updated   []string `json:"updated"`
		Archived  []string `json:"archived"`
		Unchanged int      `json:"unchanged"`
	} `json:"data"`
}

func (c *eventTypesImportCmd) print(sh *terminal.Shell, result typeImport) {
	changes := result.Data
	for i, names := range [][]string{changes.Created, changes.Updated, changes.Archived} {
		for _, name := range names {
			fmt.Fprintf(sh.Out, "%-8s  %s\n", []string{"create", "update", "archive"}[i], terminal.Printable(name))
		}
	}
	format := "%d created, %d updated, %d archived, %d unchanged\n"
	if c.DryRun {
		format = "dry run: %d to create, %d to update, %d to archive, %d unchanged\n"
	}
	fmt.Fprintf(sh.Out, format, len(changes.Created), len(changes.Updated), len(changes.Archived), changes.Unchanged)
}
