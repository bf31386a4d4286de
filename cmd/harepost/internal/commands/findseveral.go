package commands

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// AroundRun implements cmdline.Wrapper. With --servers it searches each, and prints one table.
func (c *FindCmd) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	servers, err := c.flagsOfEach(c.AccountFlags, parsed)
	switch {
	case err != nil:
		return err
	case servers == nil:
		return c.AccountFlags.AroundRun(sh, parsed, run)
	case c.Cursor != "":
		return exit.Usagef("--cursor belongs to one server: name it with --url")
	}
	found, withAccount := make([]client.SearchResult, len(servers)), make([]bool, len(servers))
	results, err := askEach(sh, servers, func(i int, r *serverResult) error {
		one := *c
		one.AccountFlags = servers[i]
		return one.RunCopy(sh, parsed, &one, func() error {
			api, err := one.ProvideSession()
			if err != nil {
				return err
			}
			defer api.CloseIdleConnections()
			if found[i], err = one.search(sh, api); err != nil {
				return err
			}
			r.Result, withAccount[i] = api.Raw(), one.CoversAll(one.AccountFlags)
			if len(found[i].Data) == 0 {
				return exit.With(exit.NotFound, nil)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	var hits []client.SearchHit
	var places []string
	for _, exact := range []bool{true, false} {
		for i := range found {
			for _, h := range found[i].Data {
				if h.Exact == exact {
					hits, places = append(hits, h), append(places, results[i].URL)
				}
			}
		}
	}
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, SeveralReport{Servers: results}); err != nil {
			return err
		}
	} else if len(hits) > 0 {
		hitTable(hits, slices.Contains(withAccount, true), places...).Write(sh.Out, terminal.PainterFor(sh.Out), "")
	}
	failure := exit.OK
	for i, r := range results {
		if r.ExitStatus != exit.NotFound { // a server may well lack the application
			failure = max(failure, r.ExitStatus)
		}
		var notes bytes.Buffer
		switch {
		case r.Error != "":
			fmt.Fprintln(&notes, "Not searched:", terminal.PrintableLines(r.Error))
		case len(hits) == 0 || !hits[0].Exact:
			c.printSearched(&notes, &found[i])
			fallthrough
		case len(found[i].Data) > 0 || !found[i].Complete || found[i].NextCursor != "": // beside a match, a plain miss needs no note
			printLimits(&notes, &found[i], " --url "+terminal.Word(r.URL))
		}
		if notes.Len() > 0 {
			fmt.Fprintf(sh.Err, "On %s:\n%s", terminal.Printable(r.URL), &notes)
		}
	}
	switch {
	case len(hits) > 0:
		return nil
	case failure != exit.OK:
		return exit.With(failure, errors.New("nothing matches, but not every server was searched"))
	}
	return errNoMatch
}
