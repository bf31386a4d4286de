package server

import (
	"io"
	"log/slog"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// newLogger returns a logger for --log-level and --log-format.
func newLogger(w io.Writer, level, format string) *slog.Logger {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		panic("harepost: log level " + level + " passed kong's enum") // the enum tag and slog disagree
	}
	options := &slog.HandlerOptions{Level: l, ReplaceAttr: durationsWithUnits}
	if format == "text" || format == "auto" && terminal.IsTerminal(w) {
		return slog.New(slog.NewTextHandler(w, options))
	}
	return slog.New(slog.NewJSONHandler(w, options))
}

// durationsWithUnits keeps the JSON handler from writing bare nanoseconds.
func durationsWithUnits(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}
