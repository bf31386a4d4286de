package core

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// CustomerOf reports on the endpoint that a destination's name stands for, or returns nil. It must not
// be called inside a read.
func (c *Core) CustomerOf(a account.ID, destination string) *fanout.EndpointReport {
	if c.Customers == nil {
		return nil
	}
	return c.Customers(uint64(a), destination)
}
