package engine

import "github.com/harepost/harepost/engine/internal/trail"

// AuditTrail records who changed what and when.
type AuditTrail = trail.Service

// AuditTrail returns the engine's audit trail.
func (e *Engine) AuditTrail() *AuditTrail { return e.trail }
