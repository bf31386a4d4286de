package commands

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// QStashCmd implements "harepost qstash".
type QStashCmd struct {
	Env    qstashEnvCmd    `cmd:"" help:"Print QSTASH_URL, QSTASH_TOKEN and both signing keys, for a .env file or a shell."`
	Rotate qstashRotateCmd `cmd:"" help:"Make the next signing key the current one, and print the new pair."`
}

var qstashKeysRoute = remote.At("/v1/qstash-keys")

// A variable is a name and a value for the environment.
type variable struct{ name, value string }

func keyVariables(keys client.QStashKeys) []variable {
	return []variable{{"QSTASH_CURRENT_SIGNING_KEY", keys.Current}, {"QSTASH_NEXT_SIGNING_KEY", keys.Next}}
}

// variableFlags select the format of variables.
type variableFlags struct {
	remote.AccountFlags `embed:""`
	Export              bool `name:"export" help:"Begin each line with export, for eval in a shell."`
}

func (f *variableFlags) print(sh *terminal.Shell, variables []variable) error {
	var lines strings.Builder
	object := map[string]string{}
	for _, v := range variables {
		object[v.name] = v.value
		if f.Export {
			lines.WriteString("export ")
		}
		lines.WriteString(v.name + "=" + terminal.Word(v.value) + "\n")
	}
	if f.JSON {
		return terminal.PrintJSON(sh.Out, object)
	}
	_, err := fmt.Fprint(sh.Out, lines.String())
	return err
}

type qstashEnvCmd struct {
	variableFlags `embed:""`
}

// Run prints the variables. The token is the API key that the command itself uses.
func (c *qstashEnvCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if strings.HasPrefix(c.URL, "unix:") {
		return exit.Usagef("QStash's libraries cannot use a Unix socket: set --url to the address at which your application reaches the server")
	}
	var keys client.QStashKeys
	if err := api.Call(sh.Ctx, http.MethodGet, qstashKeysRoute, nil, &keys); err != nil {
		return err
	}
	variables := []variable{{"QSTASH_URL", api.BaseURL()}}
	if c.AccountID == "" && strings.HasPrefix(c.APIKey, "hp_") {
		variables = append(variables, variable{"QSTASH_TOKEN", c.APIKey})
	} else {
		fmt.Fprintf(sh.Err, "QSTASH_TOKEN is left out, because it must be an API key: `harepost keys create%s` makes one.\n", c.AccountFlag())
	}
	return c.print(sh, append(variables, keyVariables(keys)...))
}

type qstashRotateCmd struct {
	variableFlags `embed:""`
}

// Run rotates the keys.
func (c *qstashRotateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var keys client.QStashKeys
	if err := api.Call(sh.Ctx, http.MethodPost, qstashKeysRoute.Sub("/rotate"), nil, &keys); err != nil {
		return err
	}
	if !c.JSON {
		fmt.Fprintln(sh.Err, "Receivers with the previous pair keep working. Give them this one before you rotate again.")
	}
	return c.print(sh, keyVariables(keys))
}
