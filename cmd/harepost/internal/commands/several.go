package commands

import (
	"slices"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/weburl"
)

// serversFlag is the flag of the commands that can ask several independent servers.
type serversFlag struct {
	Servers []string `name:"servers" env:"HAREPOST_SERVERS" placeholder:"URL" help:"Ask these servers in place of --url, separated by commas. URL=@FILE reads a server's own token or API key from a file. --url overrides the variable."`
}

// flagsOfEach returns the flags for each server, or nil if the command asks only --url.
func (f serversFlag) flagsOfEach(common remote.AccountFlags, parsed *kong.Context) (each []remote.AccountFlags, err error) {
	switch isFlag := remote.IsGiven(parsed, "servers"); {
	case isFlag && remote.IsGiven(parsed, "url"):
		return nil, exit.Usagef("--servers cannot be combined with --url: add that server to the list")
	case isFlag && len(f.Servers) == 0:
		return nil, exit.Usagef("--servers must not be empty: leave it out to ask --url")
	case remote.IsGiven(parsed, "url"):
		return nil, nil
	}
	for _, item := range f.Servers {
		k := common
		address, file, hasFile := strings.Cut(strings.TrimSpace(item), "=@")
		k.URL = address
		if hasFile {
			token, err := flagvalue.ReadToken("--servers", file)
			if err != nil {
				return nil, exit.With(exit.Usage, err)
			}
			k.APIKey, k.AdminToken, k.AdminTokenFile = "", "", file
			if strings.HasPrefix(token, "hp_live_") {
				k.APIKey, k.AdminTokenFile = token, ""
			}
		}
		if _, _, err := k.HTTP(); err != nil {
			return nil, exit.Usagef("%s", inServersFlag(err))
		}
		if slices.ContainsFunc(each, func(other remote.AccountFlags) bool { return other.URL == k.URL }) {
			return nil, exit.Usagef("--servers has %s twice", weburl.Mask(k.URL))
		}
		each = append(each, k)
	}
	return each, nil
}

func inServersFlag(err error) string { return strings.ReplaceAll(err.Error(), "--url", "--servers") }

// A SeveralReport is the result of a command with --servers.
type SeveralReport struct {
	Verdict condition.Severity `json:"verdict,omitempty"` // of status: the worst of all servers
	Servers []serverResult     `json:"servers"`
}

type serverResult struct {
	URL        string `json:"url"`
	ExitStatus int    `json:"exit_status"` // of the command for this server alone
	Error      string `json:"error,omitempty"`
	Result     any    `json:"result"` // the output of --json for this server alone; nil with an error
}

// maxConcurrentServers bounds the servers that are asked concurrently.
const maxConcurrentServers = 32

// askEach calls ask concurrently, with the index of each server. ask sets Result, and returns the error
// that the command has for that server. askEach fails only for wrong flags or an interruption.
func askEach(sh *terminal.Shell, servers []remote.AccountFlags, ask func(int, *serverResult) error) ([]serverResult, error) {
	results, slots := make([]serverResult, len(servers)), make(chan struct{}, maxConcurrentServers)
	var asking sync.WaitGroup
	for i := range servers {
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			r := &results[i]
			err := ask(i, r)
			r.URL, r.ExitStatus = weburl.Mask(servers[i].URL), exit.StatusOf(err)
			if err != nil && !exit.Silent(err) {
				r.Error = inServersFlag(err)
			}
		})
	}
	asking.Wait()
	if sh.Ctx.Err() != nil {
		return nil, exit.ErrInterrupted
	}
	if !slices.ContainsFunc(results, func(r serverResult) bool { return r.ExitStatus != exit.Usage }) {
		return nil, exit.Usagef("%s", results[0].Error)
	}
	return results, nil
}
