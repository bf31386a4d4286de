package raftstore

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger returns a logger for raft that writes to l. It drops debug messages and rate-limits
// those that raft repeats many times a second while a peer is unreachable.
func raftLogger(l *slog.Logger) hclog.Logger {
	h := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Info, Output: io.Discard})
	h.RegisterSink(&slogSink{log: l, recent: make(map[string]repetition)})
	return h
}

type slogSink struct {
	log *slog.Logger

	mu     sync.Mutex
	recent map[string]repetition
}

// A repetition tracks one rate-limited message about one peer.
type repetition struct {
	at      time.Time
	omitted int
}

const (
	repeatAfter    = 10 * time.Second
	maxRepetitions = 256
)

var slogLevels = map[hclog.Level]slog.Level{
	hclog.Info:  slog.LevelInfo,
	hclog.Warn:  slog.LevelWarn,
	hclog.Error: slog.LevelError,
}

// repeatedWithoutQuorum holds the messages that raft logs at every failed election.
var repeatedWithoutQuorum = map[string]bool{
	"entering candidate state":                               true,
	"pre-vote campaign failed, waiting for election timeout": true,
}

// Accept implements hclog.SinkAdapter.
func (s *slogSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	l, ok := slogLevels[level]
	if !ok || slices.Contains(args, any(errBacklog)) {
		return
	}
	if l > slog.LevelInfo || repeatedWithoutQuorum[msg] {
		omitted, ok := s.allow(msg, args)
		if !ok {
			return
		}
		if omitted > 0 {
			args = append(args[:len(args):len(args)], "omitted", omitted)
		}
	}
	s.log.Log(context.Background(), l, "raft: "+msg, readable(args)...)
}

// readable formats raft's log arguments as plain strings.
func readable(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		switch v := arg.(type) {
		case hclog.Format:
			if text, ok := v[0].(string); ok {
				args[i] = fmt.Sprintf(text, v[1:]...)
			}
		case raft.Server:
			args[i] = fmt.Sprintf("%s at %s", v.ID, v.Address)
		case fmt.Stringer:
			args[i] = v.String()
		}
	}
	return args
}

// allow reports whether to log a message now, and how many repetitions were suppressed.
func (s *slogSink) allow(msg string, args []any) (omitted int, ok bool) {
	key := msg
	for i := 0; i+1 < len(args); i += 2 {
		if name := fmt.Sprint(args[i]); name == "peer" || name == "server-id" || name == "target" {
			key += fmt.Sprint(args[i+1])
		}
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	last, known := s.recent[key]
	if known && now.Sub(last.at) < repeatAfter {
		last.omitted++
		s.recent[key] = last
		return 0, false
	}
	if len(s.recent) >= maxRepetitions {
		clear(s.recent)
	}
	s.recent[key] = repetition{at: now}
	return last.omitted, true
}
