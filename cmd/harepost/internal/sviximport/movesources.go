package sviximport

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/apicode"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/wake"
)

// sourceDelay is the time that a source gets to notice a request. It covers ten polls of the default.
const sourceDelay = time.Second

// sources returns the account's sources on the old server, with those that have yet to find theirs.
func (m *mover) sources(ctx context.Context) ([]client.Source, error) {
	all, err := m.From.Admin.Sources(ctx)
	return slices.DeleteFunc(all, func(s client.Source) bool {
		return s.AccountID != m.From.Account && (s.AccountID != "" || s.State != "standby")
	}), fromSource("the sources", err)
}

// awaitSources waits until the old server's sources have read all that they had at m.began. The
// server would otherwise refuse messages that were published in time.
func (m *mover) awaitSources(ctx context.Context) error {
	if m.result.Stage != Prepared {
		return nil
	}
	if sources, err := m.sources(ctx); err != nil || len(sources) == 0 {
		return err
	} else if err := wake.After(ctx, sourceDelay-time.Since(m.began)); err != nil {
		return err
	}
	return m.await(ctx, func() (left []Problem, _ error) {
		elapsed := time.Since(m.began).Seconds()
		sources, err := m.sources(ctx)
		for _, s := range sources {
			isRecent := s.LagSeconds > 0 && s.LagSeconds < elapsed || s.LagSeconds == 0 && s.Pending == 0
			if !isRecent || s.State != "reading" && s.State != "waiting" {
				left = append(left, Problem{
					Subject{App: m.app.ID}, sourceBehind, fmt.Sprintf("the old server's source %s is %s, and may have earlier messages", s.Name, s.State),
					"see `harepost sources list` there, and run this command again",
				})
			}
		}
		return left, err
	})
}

// countRefused counts the application's messages that a source has refused because of a move.
func (m *mover) countRefused(ctx context.Context, source string) (n int, _ error) {
	for cursor := new(""); cursor != nil; {
		page, err := m.From.Admin.RefusedPage(ctx, source, client.MaxPage, *cursor)
		if err != nil {
			return 0, fromSource("the refused requests of "+source, err)
		}
		for _, r := range page.Data {
			if (r.App == m.app.ID || r.App == m.app.UID) && apicode.Of(r.Error) == apicode.AppMoved {
				n++
			}
		}
		cursor = page.NextCursor
	}
	return n, nil
}

// refusedBy returns the numbers of countRefused that are not zero, by source.
func (m *mover) refusedBy(ctx context.Context) (map[string]int, error) {
	sources, err := m.sources(ctx)
	counts := map[string]int{}
	for _, s := range sources {
		if n, err := m.countRefused(ctx, s.Name); err != nil {
			return nil, err
		} else if n > 0 {
			counts[s.Name] = n
		}
	}
	return counts, err
}

// reportRefused reports the messages that were published to the old server too late.
func (m *mover) reportRefused(ctx context.Context) error {
	counts, err := m.refusedBy(ctx)
	for source, n := range counts {
		m.im.report(Subject{App: m.app.ID}, refusedAtSource,
			fmt.Sprintf("the old server's source %s has refused %s since the move, and keeps them", source, phrase.Plural(n, "message", "messages")),
			"publish to the new server from now on, then run this command with --accept-refused, so that the old server delivers them")
	}
	return err
}

// acceptRefused opens the old server for the messages that its sources have refused. No API shows
// them, so they cannot be given to the new server.
func (m *mover) acceptRefused(ctx context.Context) error {
	if !m.AcceptRefused {
		return nil
	}
	counts, err := m.refusedBy(ctx)
	if err != nil || len(counts) == 0 {
		return err
	}
	if err := m.setMovedTo(ctx, m.From, ""); err != nil {
		return SourceError{err}
	}
	m.result.Stage, m.began = Prepared, time.Now()
	for source := range counts {
		if _, err := m.From.Admin.RetryRefused(ctx, source); err != nil {
			return SourceError{fmt.Errorf("retry the refused requests of %s: %w", source, err)}
		}
	}
	m.Progress("the old server has accepted the refused messages", false)
	return nil
}
