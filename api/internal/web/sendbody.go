package web

import (
	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/engine"
)

// SendLimit returns the limit of a body with one send.
func (e *Env) SendLimit() BodyLimit {
	return BodyLimit{MaxBytes: e.RequestBytes, Flag: "--max-request-bytes"}
}

// BatchLimit returns the limit of a body with a batch of sends.
func (e *Env) BatchLimit() BodyLimit {
	return BodyLimit{MaxBytes: e.BatchBytes, Flag: "--max-batch-bytes"}
}

// AllowSendBody completes Dialect.LimitBody for a body with sends. limit.Payer, caller and err are
// the result of the authentication.
func (e *Env) AllowSendBody(limit BodyLimit, caller *Caller, err error) (BodyLimit, error) {
	if err == nil {
		err = caller.Require(Send)
	}
	switch follower := e.IsFollower(); {
	case follower && err != nil:
		limit.Payer = conns.Anonymous
		return limit, nil // the leader may know the key
	case follower, err != nil:
		return limit, err
	}
	return limit, e.CheckSuspended(limit.Payer.Account)
}

// CheckSuspended returns engine.ErrSuspended for a suspended account.
func (e *Env) CheckSuspended(id engine.AccountID) error {
	if owner, err := e.Engine.Accounts().Get(id); err == nil && owner.Suspended {
		return engine.ErrSuspended
	}
	return nil
}
