// Package demo implements "harepost demo". It runs a real server in this process, or three nodes as
// child processes, and checks every result that it shows. It listens only on loopback and removes
// its data on exit.
package demo
