// Package web has the code that all of the server's APIs share: the router, the errors, and [Call],
// which is the state of one request.
//
// Each API is described by a [Dialect]: its routes, and its own functions to authenticate a request,
// limit a body and write an error. Package api runs every request through the following steps, without
// knowing how a dialect implements them:
//
//	Router.Find           finds the dialect and the resource for the path
//	Dialect.LimitBody     runs before a large body is read
//	Dialect.Begin         runs before the method is checked and memory is reserved for the response
//	Route.Outer           wraps all later steps except WriteError
//	Route.Around          wraps the next two steps, which a follower forwards to the leader
//	Dialect.Authenticate
//	Route.Handle
//	Dialect.WriteError    runs if a step has failed
//
// The package starts no goroutines.
package web
