// Package svix tests the Svix-compatible API on real processes: kills, clusters and upgrades. It has
// no other code. The API's own behaviour is tested in cmd/harepost/internal/svixtest.
package svix
