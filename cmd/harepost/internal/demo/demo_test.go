package demo

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// The demo must fail if a receiver does not behave as the narration describes.
func TestDemoFailsWhenReceiverMisbehaves(t *testing.T) {
	f := func(name, want string, spoil func(*serverDemo)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out, errs harness.Output
			sh := &terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &out, Err: &errs}
			s, err := openServerDemo(sh, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			spoil(s)
			err = s.play()
			if closeErr := s.close(); closeErr != nil {
				t.Error(closeErr)
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: play returned %v, want %q", name, err, want)
			}
		})
	}
	f("another secret", "signatures", func(s *serverDemo) { s.target.setSecret("whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA") })
	f("always 200", "is delivered after 1 attempts, not", func(s *serverDemo) {
		s.target.receiver.Respond = func(*listen.Request) listen.Response { return listen.Response{Status: 200} }
	})
	f("the replay is rejected", "is rejected after 4 attempts", func(s *serverDemo) {
		s.target.receiver.Respond = func(r *listen.Request) listen.Response {
			if s.target.repaired.Load() {
				return listen.Response{Status: 400}
			}
			return s.target.respond(r)
		}
	})
	f("a request that is not recorded", "the receiver saw 0 requests", func(s *serverDemo) { s.target.receiver.Report = func(*listen.Request) {} })
}
