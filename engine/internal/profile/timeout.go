package profile

import (
	"strings"

	"github.com/harepost/harepost/engine/delivery"
)

// RaiseTimeout returns how the owner of a delivery gives its attempts more time.
func (p *Profile) RaiseTimeout(rec *delivery.Record) string {
	how := p.raise
	if rec.CallbackOf != "" {
		how = p.raiseCallback
	} else if rec.ScheduleID != "" {
		how = strings.Replace(p.raiseRun, " ID ", " "+rec.ScheduleID+" ", 1)
	}
	if p.maxTimeout != 0 && rec.Policy.Timeout >= p.maxTimeout {
		how += ", which the server's --max-timeout limits"
	}
	return how
}
