package engine

import "github.com/harepost/harepost/internal/customer"

func init() {
	customer.ServiceOf = func(e any) customer.Service { return e.(*Engine).customers }
}
