package rest

import (
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/quota"
)

// An AppKey identifies an application on this server.
type AppKey struct {
	Account engine.AccountID
	App     fanout.ID
}

// An AppLimiter limits a kind of cost for each application.
type AppLimiter = quota.Limiter[AppKey]

// NewAppLimiter returns a limiter that allows each application r.
func NewAppLimiter(r quota.Rate) *AppLimiter { return quota.New[AppKey](r) }
