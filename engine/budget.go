package engine

import (
	"context"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/budget"
)

// WithCustomer marks the calls that an application's customer asks for. The data that they store
// counts against FanOutOptions.BudgetBytes, and beyond it they return a [*BudgetError].
func WithCustomer(ctx context.Context, app fanout.ID) context.Context {
	return budget.WithCustomer(ctx, app)
}

// A BudgetError reports when a customer's refused request can succeed.
type BudgetError = budget.Error
