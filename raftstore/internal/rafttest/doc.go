// Package rafttest provides fixtures and checks for the tests of raftstore and its internal
// packages.
package rafttest
