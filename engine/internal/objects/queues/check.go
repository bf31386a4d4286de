package queues

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/state"
)

// A Check tells whether [Service.Admit] would admit several sends. It creates no queue.
type Check struct {
	service *Service
	account account.ID
	passed  map[string]bool
	created int // of the passed queues, those that do not exist
}

// NewCheck begins a check of an account's sends.
func (s *Service) NewCheck(a account.ID) *Check {
	return &Check{service: s, account: a, passed: make(map[string]bool)}
}

// Add returns the error that a send to a queue would get after the sends that were added before.
func (c *Check) Add(name string) error {
	if c.passed[name] {
		return nil
	}
	if err := c.service.checkNotDeleting(c.account, name); err != nil {
		return err
	}
	err := c.service.core.Read(func(st *state.State) error {
		isNew, err := checkRoomAfter(st, c.account, name, c.created)
		if isNew {
			c.created++
		}
		return err
	})
	c.passed[name] = err == nil
	return err
}
