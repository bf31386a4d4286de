package messages

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/compat"
)

func TestCompatOperationalWebhooksAreKept(t *testing.T) {
	items := compat.Items{}
	items.AddJSON("webhook", reflect.TypeFor[event]())
	compat.Keep(t, "operational-webhooks", items)
}
