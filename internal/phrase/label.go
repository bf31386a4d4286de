package phrase

import (
	"fmt"
	"strings"
)

// labelEscapes has the only escapes that Prometheus accepts, which are fewer than those of Go's %q.
var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// MetricLabel returns the value of a metric's label with its quotes. One wrong escape would make the whole page invalid.
func MetricLabel(value any) string {
	return `"` + labelEscapes.Replace(strings.ToValidUTF8(fmt.Sprint(value), "\uFFFD")) + `"`
}
