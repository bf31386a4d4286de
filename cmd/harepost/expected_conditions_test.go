package main

import (
	"testing"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/expected"
)

// TestConditionKindsAreAsExpected lists each kind with its severity, by which alerts are routed, and
// its group in `harepost status --json`.
//
//	storage_full: check disk, severity error
func TestConditionKindsAreAsExpected(t *testing.T) {
	items := expected.Items{}
	for _, kind := range condition.Kinds {
		items.Add(kind.Name, "severity "+string(kind.Severity), "check "+kind.Check)
	}
	expected.File(t, "condition-kinds.txt", items.String())
}
