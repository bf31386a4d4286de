// Package scenario defines the workloads of "harepost bench", one [bench.Scenario] per command. The
// tagged fields of a scenario are its flags. The names of findings, settings and loads are part of
// the JSON report, and "bench compare" matches by them, so they must not change.
package scenario
