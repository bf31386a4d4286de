package state

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A payload is stored once, whatever the number of endpoints.
func TestMessagePayloadIsStoredOnce(t *testing.T) {
	l := newLeader(t, randtest.Source(t))
	a := l.accounts[0]
	const messages = 40
	for i := range messages {
		if i == messages/2 {
			l.useProtocol(protocol.Newest)
		}
		for _, action := range []func(account.ID){l.sendMessage, l.attempt, l.resend, l.attempt, l.cancelOrPurge, l.replay} {
			l.now++
			action(a)
			l.commitAllBut(0)
		}
	}
	s, _ := applyOneByOne(t, l.log)
	payloads := strings.Count(dumpSettled(t, s), hex.EncodeToString([]byte(leaderPayload)))
	must.Equal(t, "stored payloads", payloads, messages)
}

func TestFirstAttemptsShareThePayloadOfTheCommand(t *testing.T) {
	l := newLeader(t, randtest.Source(t))
	m := command.Message{Account: l.accounts[0], ID: l.newID(), App: fanout.ID{1}, EventType: "a", Payload: []byte(leaderPayload)}
	m.ExpiresAt = payloadExpiry(m.ID)
	part := delivery.MessagePart{ID: m.ID, App: m.App, EventType: m.EventType}
	for endpoint := range leaderEndpoints {
		m.Records = append(m.Records, l.addDelivery(l.recordAt(m.Account, part, endpoint)))
	}
	cmd := command.AppendMessage(nil, &m)
	l.commit(cmd)
	s, _ := applyOneByOne(t, l.log)
	for _, rec := range l.records[m.Account] {
		f, _, err := s.FindPending(m.Account, rec.ID, 1)
		must.NoError(t, err)
		payload, _, err := s.Payload(&f, &rec, epoch)
		if err != nil || &payload[0] != &cmd[bytes.Index(cmd, m.Payload)] {
			t.Errorf("%s has a copy of the payload: %v", rec.ID, err)
		}
	}
}
