package catalog

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// Rates holds the rates of endpoints by account and destination, for the leader's scheduler. They
// are separate from lane settings, so that an operator and a customer cannot overwrite each other.
// It is not safe for concurrent use.
type Rates map[account.ID]map[uint64]float64

// Load reads all rates, and calls changed with each lane. It reads no endpoint.
func (r Rates) Load(records state.Records, changed func(state.Lane)) error {
	lower, upper := record.Rate.Range()
	for after := account.ID(0); ; {
		a, found, err := records.NextOwner(after)
		if err != nil || !found {
			return err
		}
		err = records.Scan(a, lower, upper, false, func(key, value []byte) (bool, error) {
			r.set(a, key, value, changed)
			return true, nil
		})
		if err != nil {
			return err
		}
		after = a
	}
}

// Follow takes over the rates that a command has set or deleted, and calls changed with each lane.
func (r Rates) Follow(c *command.Records, changed func(state.Lane)) {
	for _, change := range c.Changes {
		r.set(c.Account, change.Key, change.Value, changed)
	}
}

// set ignores records other than rates. An empty value removes the rate.
func (r Rates) set(a account.ID, key, value []byte, changed func(state.Lane)) {
	destination, ok := record.DestinationOf(key)
	if !ok {
		return
	}
	if rate, err := record.DecodeNumber(value); err != nil {
		delete(r[a], destination)
	} else if r[a] == nil {
		r[a] = map[uint64]float64{destination: float64(rate)}
	} else {
		r[a][destination] = float64(rate)
	}
	changed(state.Lane{Account: a, Destination: destination})
}

// Limit returns the lower of a lane's configured rate and its endpoint's rate. 0 means no limit.
func (r Rates) Limit(l state.Lane, configured float64) float64 {
	if rate, ok := r[l.Account][l.Destination]; ok && (configured == 0 || rate < configured) {
		return rate
	}
	return configured
}
