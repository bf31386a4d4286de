package compat

import (
	"testing"

	"github.com/harepost/harepost/internal/condition"
)

// TestCompatConditionKindsAreKept lists each kind with its severity, by which alerts are routed, and
// its group in `harepost status --json`.
//
//	storage_full: check disk, severity error
func TestCompatConditionKindsAreKept(t *testing.T) {
	items := Items{}
	for _, kind := range condition.Kinds {
		items.Add(kind.Name, "severity "+string(kind.Severity), "check "+kind.Check)
	}
	Keep(t, "condition-kinds", items)
}
