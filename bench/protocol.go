package bench

import "time"

// The roles of a child process.
const (
	roleReceiver  = "receiver"
	roleForwarder = "forwarder"
	roleGenerator = "generator"
	roleTrivial   = "trivial"
)

// A request is a line from the parent to a child. The first line holds the role's options instead.
type request struct {
	Do       string        `json:"do"`
	Path     string        `json:"path,omitempty"`        // of a profile
	Duration time.Duration `json:"duration_ns,omitempty"` // of a profile

	Port      int    `json:"port,omitempty"`      // of a switch, see Receiver.Switch
	Behaviour string `json:"behaviour,omitempty"` // of a switch
	Reader    int    `json:"reader,omitempty"`    // see Receiver.Recent
	Name      string `json:"name,omitempty"`      // of a TXT record, see Receiver.Prove
	Text      string `json:"text,omitempty"`      // of a TXT record
}

// The values of Request.Do. A receiver replies with its counters unless noted otherwise.
const (
	doCounts  = "counts"
	doMeasure = "measure" // calls Receiver.Measure
	doSwitch  = "switch"  // calls Receiver.Switch
	doProve   = "prove"   // calls Receiver.Prove
	doRecent  = "recent"  // replies with Receiver.Recent
	doReport  = "report"  // replies with Receiver.Report
	doProfile = "profile" // a forwarder writes a CPU profile, then replies with {}
)

// serverReady is the first line of a forwarder or a trivial server.
type serverReady struct{ Addr string }

// generatorSaid is one line of a generator's output: its progress or its final result.
type generatorSaid struct {
	Generating *Generating `json:"generating,omitempty"`
	Done       *Generated  `json:"done,omitempty"`
}

// receiverReady is the first line of a receiver. Its fields mirror the Receiver's methods.
type receiverReady struct {
	Targets  []string
	CA       string
	Resolver string
}
