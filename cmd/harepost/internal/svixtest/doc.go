// Package svixtest holds the acceptance tests of the Svix-compatible API. It has no other code.
//
// The tests use only HTTP and the flags of `harepost serve`. They run a complete server in the
// test's process, so that they can step its clock. Receivers and the name server are on loopback.
//
// TestCase01 to TestCase81 cover the behaviour that Svix's open source server tests for itself:
//
//	 1-7   applications    54-58  event types    73-75  operational webhooks
//	 8-20  attempts        59-60  health         76-79  redirects, disabling
//	21-24  authentication  61-72  messages       80-81  deleted objects
//	25-53  endpoints
//
// Tests with real processes are in test/e2e/svix.
package svixtest
