package api

import (
	"log/slog"
	"strings"
	"testing"
)

func TestDebugLogQuotesNoMalformedRequest(t *testing.T) {
	t.Parallel()
	log := &logBuffer{}
	s := startServer(t, Options{Logger: slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))}, nil)
	const head = "POST /healthz HTTP/1.1\r\nHost: x\r\n"
	requests := []string{
		"GET /healthz\r\nHost: x\r\nAuthorization: Bearer SECRET\r\n\r\n",
		"GET /in/SECRET\x01 HTTP/1.1\r\nHost: x\r\n\r\n",
		head + "Authorization Bearer SECRET\r\n\r\n",
		head + "Authorization: Bearer SECRET\x01\r\n\r\n",
		head + "Transfer-Encoding: chunked\r\n\r\n0\r\nX-Key: SECRET\x01\r\n\r\n",
	}
	for _, request := range requests {
		s.raw(request)
	}

	eventually(t, "each request is logged", func() bool { return strings.Count(log.String(), "connection from") == len(requests) })
	if strings.Contains(log.String(), "SECRET") {
		t.Errorf("the log has a secret:\n%s", log.String())
	}
}
