package events

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/compat"
)

func TestCompatOperatorEventsAreKept(t *testing.T) {
	items := compat.Items{}
	items.AddJSON("event", reflect.TypeFor[event]())
	compat.Keep(t, "operator-events", items)
}
