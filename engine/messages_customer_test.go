package engine

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/fanout"
	"github.com/harepost/harepost/transport"
)

func TestBlockedMessageAttemptNamesNoAddressOrFlag(t *testing.T) {
	box := newPostbox(t, 200)
	s := newShop(t, func(o *Options) {
		strict, err := transport.New(transport.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { strict.Close() })
		o.Transport = strict
	})
	_, err := s.e.ChangeAccount(t.Context(), s.a, AccountChange{Trusted: new(true)})
	s.check(err)
	s.addEndpoint(fanout.Endpoint{Target: box.target})
	msg := s.create("{}")
	s.drain()
	text := string(s.attempts(msg)[0].Response)
	if !strings.HasPrefix(text, "address_blocked") || strings.Contains(text, "127.") || strings.Contains(text, "--") {
		t.Errorf("a customer reads %q", text)
	}
}
