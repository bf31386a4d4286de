//go:build linux

package torture

import (
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/harepost/harepost/bench/harness"
)

// targetDomain is the domain of all targets, which the account verifies.
const targetDomain = "receiver.torture-of-clusters.com"

// failEvery makes the receiver fail the first attempt of one send in 32, so that some
// wait for a retry. It responds with 500: the scheduler would slow down after a 503.
const failEvery = 32

// A receiver is the target of all sends, with the name server for its domain.
type receiver struct {
	*harness.Receiver
	names *harness.NameServer
}

func newReceiver(l *ledger, n network) (*receiver, error) {
	names, err := harness.NewNameServer(n.host())
	if err != nil {
		return nil, err
	}
	// With a TTL, nodes that are cut off from the name server still know the target.
	if err := names.Set(targetDomain, fmt.Sprintf("%s. 60 IN A %s", targetDomain, n.host())); err != nil {
		return nil, errors.Join(err, names.Close())
	}
	r, err := harness.NewReceiver(n.host(), harness.NumberedHandler(failEvery, http.StatusInternalServerError, func(d harness.Delivery) (bool, func(bool)) {
		ip, _, _ := net.SplitHostPort(d.RemoteAddr)
		return l.arrive(d, n.nodeAt(ip))
	}))
	if err != nil {
		return nil, errors.Join(err, names.Close())
	}
	return &receiver{r, names}, nil
}

// target returns the URL to which all sends go.
func (r *receiver) target() string { return fmt.Sprintf("http://%s:%d/in", targetDomain, r.Port()) }

func (r *receiver) close() error { return errors.Join(r.Receiver.Close(), r.names.Close()) }
