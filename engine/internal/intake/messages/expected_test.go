package messages

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/expected"
)

func TestOperationalWebhooksAreAsExpected(t *testing.T) {
	items := expected.Items{}
	items.AddJSON("webhook", reflect.TypeFor[event]())
	expected.File(t, "operational-webhooks.txt", items.String())
}
