package fanout

import (
	"testing"
	"time"

	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/test/must"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// rotated returns the secret a after rotations with one grace period.
func rotated(t *testing.T, grace time.Duration, texts ...string) InboxSecrets {
	list, ok := InboxSecrets{{Text: "a"}}, false
	for _, text := range texts {
		list, ok = list.Rotated(text, now, grace, MaxOldInboxSecrets)
		must.Equal(t, "the rotation to "+text+" is allowed", ok, true)
	}
	return list
}

func TestReplacedSecretLastsItsGracePeriod(t *testing.T) {
	old, end := rotated(t, time.Hour, "b"), now.Add(time.Hour)
	list, _ := old.Rotated("c", now, 2*time.Hour, MaxOldInboxSecrets) // which does not prolong a
	must.Equal(t, "before the first end", list.Live(end.Add(-1)), []string{"c", "b", "a"})
	must.Equal(t, "at it", list.Live(end), []string{"c", "b"})
	must.Equal(t, "the last end", list.OldUntil(now), end.Add(time.Hour))
	must.Equal(t, "the last end once it has passed", list.OldUntil(end.Add(time.Hour)), time.Time{})
	must.Equal(t, "the shared list", old, rotated(t, time.Hour, "b"))
	must.Equal(t, "a secret that returns", rotated(t, time.Hour, "b", "a").Live(now), []string{"a", "b"})
}

// A secret or URL that is replaced without a grace period ends permanently, whatever the clock does.
func TestRotationsAreLimitedAndRevocationIsFinal(t *testing.T) {
	full := rotated(t, time.Hour, "b", "c", "d")
	_, ok := full.Rotated("e", now, time.Hour, MaxOldInboxSecrets)
	must.Equal(t, "a fourth old secret is allowed", ok, false)
	list, ok := full.Rotated("e", now, 0, MaxOldInboxSecrets)
	must.Equal(t, "a revocation is allowed", ok, true)
	must.Equal(t, "secrets after the clock was set back", list.Live(now.AddDate(-1, 0, 0)), []string{"e"})
	must.Equal(t, "a revoked secret is recognized", list.Find([]byte("d")) != nil, true)
	must.Equal(t, "an empty one is", list.Find(nil) != nil, false)
	must.Equal(t, "stored secrets after many revocations", len(rotated(t, 0, "b", "c", "d", "e", "f")), 2)
}

func TestUnknownProviderRefusesRequests(t *testing.T) {
	in := Inbox{Provider: "of-a-later-release"}
	got := in.Row().Receive(&provider.Incoming{Method: "POST", Now: now}, []string{"secret"}, "")
	must.Equal(t, "refused", got.Refusal != nil, true)
}

// An earlier release may have stored each of these.
func TestStoredPlaceholdersAreNoSecrets(t *testing.T) {
	for text, isReal := range map[string]bool{"later": false, "Later": false, "undefined": false, "${SECRET}": false, "********": false, "a": true, "later on": true} {
		in := Inbox{Provider: "github", Secrets: InboxSecrets{{Text: "new"}, {Text: text, ExpiresAt: now.Add(time.Hour)}}}
		want := []string{"new"}
		if isReal {
			want = append(want, text)
		}
		must.Equal(t, "the live secrets", in.RealSecrets().Live(now), want)
		must.Equal(t, "the stored secret", in.Secrets[1].Text, text)
	}
}
