package main

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchsend"
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/servers"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/svixcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/sviximport"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/test/expected"
)

// jsonOutputs maps each function to the values that it prints with --json, excluding API responses.
var jsonOutputs = map[string]struct {
	command string
	value   any
}{
	"commands.BackupCmd.Run":        {"harepost backup", backup.Manifest{}},
	"commands.StatusCmd.Run":        {"harepost status", commands.StatusReport{}},
	"batchsend.sender.report":       {"harepost send --batch", batchsend.Outcome{}},
	"commands.followDeliveries":     {"harepost deliveries list --follow", client.Summary{}},
	"commands.variableFlags.print":  {"harepost qstash env|rotate", map[string]string{}},
	"offline.CheckCmd.Run":          {"harepost check DIR", offline.CheckReport{}},
	"offline.CheckCmd.checkBackup":  {"harepost check BACKUP", offline.BackupReport{}},
	"offline.ClusterDetachCmd.Run":  {"harepost cluster detach", offline.DetachReport{}},
	"offline.ClusterRecoverCmd.Run": {"harepost cluster recover", offline.RecoverReport{}},
	"listen.listenPrinter.print":    {"harepost listen", listen.RequestJSON(&listen.Request{})},
	"listen.relay.print":            {"harepost listen --forward-to", listen.Attempt{}},
	"offline.RestoreCmd.Run":        {"harepost restore", offline.RestoreReport{}},
	"offline.SalvageCmd.Run":        {"harepost salvage", offline.SalvageReport{}},
	"offline.lineagesListCmd.Run": {"harepost lineages list", struct {
		Data []backups.Summary `json:"data"`
	}{}},
	"offline.lineagesDeleteCmd.Run": {"harepost lineages delete", backups.Summary{}},
	"svixcmd.importSvixCmd.Run":     {"harepost import svix", sviximport.Summary{}},
	"svixcmd.listing[T].print":      {"harepost apps|endpoints|event-types|messages list", svixapi.Page[json.RawMessage]{}},
	"svixcmd.countTask":             {"harepost endpoints recover|replay-missing|bulk-replay --dry-run", svixcmd.Count{}},
	"svixcmd.tokenCmd.Run":          {"harepost svix token", client.SvixToken{}},
	"servers.moveCmd.Run":           {"harepost servers move", sviximport.MoveResult{}},
	"servers.syncCmd.Run":           {"harepost servers sync", servers.SyncReport{}},
	"commands.StatusCmd.AroundRun":  {"harepost status --servers", commands.SeveralReport{}},
	"commands.FindCmd.AroundRun":    {"harepost find --servers", commands.SeveralReport{}},
	"version.Cmd.Run":               {"harepost version", version.Info{}},
}

func TestJSONOutputIsAsExpected(t *testing.T) {
	items := expected.Items{}
	for _, output := range jsonOutputs {
		items.AddJSON(output.command, reflect.TypeOf(output.value))
	}
	expected.File(t, "json-output.txt", items.String())
}

// responses are the arguments of PrintJSON that are responses of the API.
var responses = []string{"api.Raw()", "row", "json.RawMessage(e.Body)"}

// TestEveryJSONOutputIsListed looks for calls of PrintJSON and PrintJSONLine in
// functions that jsonOutputs does not have.
func TestEveryJSONOutputIsListed(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	internal, err := filepath.Glob("internal/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, name := range append(files, internal...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil && printsOwnJSON(f) {
				found[file.Name.Name+"."+functionName(f)] = true
			}
		}
	}
	for name := range found {
		if _, known := jsonOutputs[name]; !known {
			t.Errorf("%s prints JSON of its own: add it to jsonOutputs", name)
		}
	}
	for name := range jsonOutputs {
		if !found[name] {
			t.Errorf("%s no longer prints its own JSON: update jsonOutputs", name)
		}
	}
}

func printsOwnJSON(f *ast.FuncDecl) (own bool) {
	ast.Inspect(f.Body, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 2 {
			function := types.ExprString(call.Fun)
			own = own || (function == "terminal.PrintJSON" || function == "terminal.PrintJSONLine") && !slices.Contains(responses, types.ExprString(call.Args[1]))
		}
		return true
	})
	return own
}

// functionName returns a name such as "Cmd.Run".
func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}
