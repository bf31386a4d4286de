// Package customer defines what the engine reports about applications and their endpoints: the
// names behind a destination, an endpoint's health, and the rankings of the last day.
//
// It holds only values. Package engine/internal/customers computes them, and package api shows them.
package customer

// A Service reports on the customers of an engine. Package engine/internal/customers documents its
// methods. Accounts and ids have the underlying types of the engine's.
type Service interface {
	OfEndpoint(account uint64, app, endpoint [20]byte) *Customer
	OfDestination(account uint64, name string) *Customer
	Health(account uint64, app, endpoint [20]byte) (Health, error)
	BusiestApps(account uint64, limit int) (Top[BusyApp], error)
	FailingEndpoints(account uint64, limit int) (Top[FailedEndpoint], error)
}

// ServiceOf returns the Service of an *engine.Engine. Package engine sets it, because a method would
// export the types of this package for ever.
var ServiceOf func(engine any) Service

// A Customer names an application and one of its endpoints.
type Customer struct {
	App      App
	Endpoint Endpoint
}

// An App names an application.
type App struct{ ID, UID, Name string }

// An Endpoint names an endpoint.
type Endpoint struct {
	ID, UID string
	URL     string // its user name and password are masked
}
