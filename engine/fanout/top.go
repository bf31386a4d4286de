package fanout

import "time"

// A Top is a ranking of the last 24 hours.
type Top[T any] struct {
	List []T

	// Exact means that no hour had too many subjects to count them all. Otherwise subjects with low
	// counts may be missing, and counts of messages too low.
	Exact bool

	// Complete is false if the search gave up before the list was full.
	Complete bool

	CountedSince time.Time // this node may have missed earlier traffic
}

// An AccountName names an account.
type AccountName struct{ ID, Name string }

// A BusyApp is an application with the number of its messages.
type BusyApp struct {
	Account  AccountName
	App      AppName
	Messages int64
}
