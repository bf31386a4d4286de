package callbackbody

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/compat"
)

func TestCompatCallbacksAreKept(t *testing.T) {
	items := compat.Items{}
	items.AddJSON("callback of /v1", reflect.TypeFor[nativeJSON]())
	items.AddJSON("callback of /v2", reflect.TypeFor[qstashJSON]())
	compat.Keep(t, "callbacks", items)
}
