package inboxes

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

// Release 0.4.0 has stored secrets that are refused today, and a deployment script repeats them.
func TestStoredSecretIsAcceptedAgain(t *testing.T) {
	in := &fanout.Inbox{Provider: "github", Secrets: fanout.InboxSecrets{{Text: "ghp_stored"}}}
	same, other := change{secret: new("ghp_stored"), grace: time.Hour}, change{secret: new("ghp_other")}
	must.NoError(t, same.applySecret(in, time.Now()))
	must.Equal(t, "another access token is refused", other.applySecret(in, time.Now()) != nil, true)
	must.Equal(t, "the secrets", in.Secrets, fanout.InboxSecrets{{Text: "ghp_stored"}})
}
