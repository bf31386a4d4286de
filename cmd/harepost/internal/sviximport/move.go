package sviximport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/wake"
)

// A Server is one side of a move.
type Server struct {
	Name    string          // as the other server's refusals show it
	Account string          // its id
	FanOut  *svixapi.Client // acts on the account
	API     *client.Client  // likewise
	Admin   *client.Client
}

// MoveOptions configure a move.
type MoveOptions struct {
	From, To Server
	App      string // its id or uid
	Secrets  Secrets

	Prepare       bool          // stop before the old server refuses messages
	Overwrite     bool          // replace a copy that accepts messages already
	AcceptRefused bool          // the old server delivers what its sources have refused since the move
	Wait          time.Duration // for the old server's sources, and again for its endpoints

	// Progress is called with each step, and with what the move waits for.
	Progress func(text string, isWait bool)
}

// The stages of a move. Scripts read them in --json.
const (
	Copying  = "copying"  // the old server accepts messages, and the copy is not known to be whole
	Prepared = "prepared" // both servers accept messages
	Draining = "draining" // only the new server does
	Moved    = "moved"    // and none of its endpoints waits for the old one
)

// A MoveResult is the state of a move, as --json prints it.
type MoveResult struct {
	App      string    `json:"app_id"`
	Stage    string    `json:"stage"`
	Held     []string  `json:"held"`    // the endpoints that are paused until the old server has drained them
	Pending  int64     `json:"pending"` // deliveries that the old server has yet to finish, once it is Moved
	Problems []Problem `json:"problems"`
}

// ErrCannotMove means that the servers' state does not allow the move.
var ErrCannotMove = errors.New("cannot be moved")

const movePoll = 250 * time.Millisecond

type mover struct {
	MoveOptions
	im     *importer
	began  time.Time
	app    svixapi.App // on the old server
	path   string      // of the application, on both
	result MoveResult
}

// Move moves one application between two Harepost servers, or continues its move. Each step begins
// only if the earlier ones have no problem.
func Move(ctx context.Context, o MoveOptions) (MoveResult, error) {
	m := &mover{MoveOptions: o, began: time.Now(), result: MoveResult{Stage: Copying, Held: []string{}}}
	m.im = newImporter(ctx, Options{Source: o.From.FanOut, Destination: o.To.FanOut, Secrets: o.Secrets, Progress: func(Totals) {}})
	m.im.keepsRestriction = true
	m.im.nameUnreachable = func(s Subject, why string) { m.Progress("warning: "+s.Title()+": "+why, false) } // a problem would stop the move
	err := m.run(ctx)
	m.result.Problems = m.im.sortedProblems()
	return m.result, err
}

func (m *mover) run(ctx context.Context) error {
	if err := m.From.FanOut.Get(ctx, svixapi.AppPath(m.App), &m.app); err != nil {
		return fromSource("the application "+m.App, err)
	}
	m.result.App, m.path = m.app.ID, svixapi.AppPath(m.app.ID)
	var copied svixapi.App // zero if there is no copy
	if err := m.To.FanOut.Get(ctx, m.path, &copied); err != nil && !svixapi.HasStatus(err, http.StatusNotFound) {
		return err
	}
	isOpen := copied.ID != "" && copied.MovedTo == ""
	switch {
	case m.app.Provider != "":
		return fmt.Errorf("%s %w, because it is an inbox: on the new server, %s", m.App, ErrCannotMove, inboxes.action)
	case m.app.Metadata[fanout.MoveMark] != "":
		return fmt.Errorf("%s %w: its move to %s is not finished, so run that again first", m.App, ErrCannotMove, m.From.Name)
	case m.app.MovedTo != "" && (!isOpen || m.app.MovedTo != m.To.Name && copied.Metadata[fanout.MoveMark] == ""):
		return fmt.Errorf("%s %w: it has moved to %s, so move it from there, or undo that with `harepost apps update %s --moved-to ''`", m.App, ErrCannotMove, m.app.MovedTo, m.app.ID)
	case m.app.MovedTo != "":
		m.result.Stage = Draining
		if m.Prepare {
			return fmt.Errorf("%s %w with --prepare: %s refuses its messages already, so leave the flag out", m.App, ErrCannotMove, m.From.Name)
		}
	default:
		if err := m.copyApp(ctx, &copied, isOpen); err != nil || m.hasProblems() || m.Prepare {
			return err
		}
	}
	for _, step := range []func(context.Context) error{m.acceptRefused, m.awaitSources, m.refuse, m.release} {
		if err := step(ctx); err != nil || m.hasProblems() {
			return err
		}
	}
	return nil
}

func (m *mover) hasProblems() bool { return len(m.im.problems) > 0 }

// setMovedTo makes a server refuse the application's messages, or accept them if to is empty.
func (m *mover) setMovedTo(ctx context.Context, server Server, to string) error {
	change := map[string]any{"movedTo": nil}
	if to != "" {
		change["movedTo"] = to
	}
	_, err := server.FanOut.Do(ctx, http.MethodPatch, m.path, change, nil)
	return err
}

// refuse makes the old server refuse new messages. A later run repeats the request, because only its
// response shows that no message is still being accepted.
func (m *mover) refuse(ctx context.Context) error {
	if err := m.setMovedTo(ctx, m.From, cmp.Or(m.app.MovedTo, m.To.Name)); err != nil {
		return SourceError{err}
	}
	m.result.Stage = Draining
	m.Progress("the old server refuses new messages", false)
	return nil
}

// withMoveMark returns a copy of metadata with or without fanout.MoveMark.
func withMoveMark(metadata map[string]string, has bool) map[string]string {
	metadata = maps.Collect(maps.All(metadata))
	delete(metadata, fanout.MoveMark)
	if has {
		metadata[fanout.MoveMark] = "unfinished"
	}
	return metadata
}

// markCopy adds or removes fanout.MoveMark.
func (m *mover) markCopy(ctx context.Context, has bool) error {
	var app svixapi.App
	if err := m.To.FanOut.Get(ctx, m.path, &app); err != nil || (app.Metadata[fanout.MoveMark] != "") == has {
		return err
	}
	_, err := m.To.FanOut.Do(ctx, http.MethodPatch, m.path, map[string]any{"metadata": withMoveMark(app.Metadata, has)}, nil)
	return err
}

// await calls check until it has no problem left, and reports those that it has after m.Wait.
func (m *mover) await(ctx context.Context, check func() ([]Problem, error)) error {
	for end := time.Now().Add(m.Wait); ; {
		left, err := check()
		if err != nil || len(left) == 0 || m.hasProblems() {
			return err
		}
		if !time.Now().Before(end) {
			m.im.problems = left
			return nil
		}
		m.Progress(left[0].Detail, true)
		if err := wake.After(ctx, movePoll); err != nil {
			return err
		}
	}
}
