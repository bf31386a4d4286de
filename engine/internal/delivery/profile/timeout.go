package profile

import (
	"strings"

	"github.com/harepost/harepost/engine/delivery"
)

// RaiseTimeout returns how the owner of a delivery gives its attempts more time.
func (p *Profile) RaiseTimeout(rec *delivery.Record) string {
	how, limit := p.raise, p.maxTimeout
	if rec.CallbackOf != "" {
		how = p.raiseCallback
	} else if rec.ScheduleID != "" {
		how, limit = strings.Replace(p.raiseRun, " ID ", " "+rec.ScheduleID+" ", 1), maxJobTimeout
	}
	if limit != 0 && rec.Policy.Timeout >= limit {
		how += ", which the server's --max-timeout limits"
	}
	if rec.ScheduleID != "" && rec.CallbackOf == "" {
		how += "; this run keeps its own until you change that too (harepost deliveries change --attempt-timeout)"
	}
	return how
}
