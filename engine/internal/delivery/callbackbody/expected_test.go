package callbackbody

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/expected"
)

func TestCallbacksAreAsExpected(t *testing.T) {
	items := expected.Items{}
	items.AddJSON("callback of /v1", reflect.TypeFor[nativeJSON]())
	items.AddJSON("callback of /v2", reflect.TypeFor[qstashJSON]())
	expected.File(t, "callbacks.txt", items.String())
}
