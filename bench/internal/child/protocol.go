// Package child runs the generator, the receiver, the noisy customer, the forwarder and the trivial
// server as child processes. The parent calls [Start] and the child calls [Run]. They exchange lines
// of JSON over standard input and output, and a child exits when it finds those pipes closed.
package child

import (
	"time"

	"github.com/harepost/harepost/bench/internal/customer"
	"github.com/harepost/harepost/bench/internal/load"
)

// The roles of a child process.
const (
	RoleReceiver  = "receiver"
	RoleForwarder = "forwarder"
	RoleGenerator = "generator"
	RoleCustomer  = "customer"
	RoleTrivial   = "trivial"
)

// A Request is a line from the parent to a child. The first line holds the role's options instead.
type Request struct {
	Do       string        `json:"do"`
	Path     string        `json:"path,omitempty"`        // the profile's file
	Duration time.Duration `json:"duration_ns,omitempty"` // how long to profile
	Sends    uint64        `json:"sends,omitempty"`       // argument of DoAllow

	Port      int    `json:"port,omitempty"`      // argument of Receiver.Switch
	Behaviour string `json:"behaviour,omitempty"` // argument of Receiver.Switch
	Reader    int    `json:"reader,omitempty"`    // see Receiver.Recent
	Name      string `json:"name,omitempty"`      // argument of Receiver.PublishTXT
	Text      string `json:"text,omitempty"`      // argument of Receiver.PublishTXT
}

// The values of Request.Do. A receiver replies with its counters unless noted otherwise.
const (
	DoCounts     = "counts"
	DoMeasure    = "measure" // calls Receiver.Measure
	DoSwitch     = "switch"  // calls Receiver.Switch
	DoPublishTXT = "prove"   // calls Receiver.PublishTXT
	DoRecent     = "recent"  // replies with Receiver.Recent
	DoReport     = "report"  // replies with Receiver.Report
	DoStop       = "stop"    // a generator ends its load early, without a reply
	DoAbort      = "abort"   // the same, but it does not wait for responses
	DoAllow      = "allow"   // sets a generator's load.Options.Allowed, without a reply
	DoProfile    = "profile" // a forwarder writes a CPU profile, then replies with {}
)

// A CustomerReport is a noisy customer's reply to DoReport, which stops it. DoMeasure starts it.
type CustomerReport struct {
	Counts map[string]customer.Counts
	Cores  float64 // its own CPU time, divided by the time that it ran
}

// ServerReady is the first line of a forwarder or a trivial server.
type ServerReady struct{ Addr string }

// generatorMessage is one line of a generator's output: its progress or its final result.
type generatorMessage struct {
	Progress *load.Progress `json:"generating,omitempty"`
	Done     *load.Result   `json:"done,omitempty"`
	Error    string         `json:"error,omitempty"` // with Done, if the load ended early
}

// ReceiverReady is the first line of a receiver. Its fields mirror the Receiver's methods.
type ReceiverReady struct {
	Targets  []string
	CA       string
	Resolver string
}
