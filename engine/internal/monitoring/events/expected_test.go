package events

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/expected"
)

func TestOperatorEventsAreAsExpected(t *testing.T) {
	items := expected.Items{}
	items.AddJSON("event", reflect.TypeFor[event]())
	expected.File(t, "operator-events.txt", items.String())
}
