package sources

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// The source reaches the stream through a leaf node, whose own JetStream has another domain.
func TestSourceConnectsWithTokenListOfURLsDomainAndServerLimit(t *testing.T) {
	t.Parallel()
	config := func(format string, args ...any) []string {
		return []string{"--config", cmdtest.TempFile(t, fmt.Sprintf(format, args...))}
	}
	in, leaves := newInbox(t), harnesstest.Address(t)
	hub := newBroker(t, config("jetstream { domain: hub, limits { max_ack_pending: 2000, max_request_batch: 7 } }\nleafnodes { listen: %q }", leaves))
	stream := hub.addStream()
	leaf := newBroker(t, config("jetstream { domain: edge }\nauthorization { token: s3cret }\nleafnodes { remotes: [{url: \"nats://%s\"}] }", leaves), nats.Token("s3cret"))
	source := fmt.Sprintf("--source=nats://s3cret@%s,nats://s3cret@%s?account=shop&stream=HOOKS", harnesstest.Address(t), leaf.address)
	n := startNode(t, source+"&name=without", source+"&domain=hub")
	n.awaitFailure("domain=")
	s := &series{b: hub, in: in}
	s.publish(30)
	s.check()
	hub.awaitEmpty()
	c, err := stream.Consumer(t.Context(), "harepost")
	must.NoError(t, err)
	must.Equal(t, "max_ack_pending", c.CachedInfo().Config.MaxAckPending, 2000)
}
