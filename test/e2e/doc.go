// Package e2e tests the harepost program from outside. It has no other code.
//
// The tests start real processes: commands, servers, clusters and benchmarks. They kill them, fill
// their disks and damage their files. `make test-e2e` runs this package and those below it;
// `go test -short` skips them. Tests whose names begin with TestReleaseCheck run only in
// `make release-check`. They need an idle machine, or a program that takes minutes to compile.
//
// [startServer] starts a server, [runProcess] runs a command, and [startWorld] adds a name server
// and a certificate authority for deliveries over HTTPS.
package e2e
