package metaschema

import (
	"runtime"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestOnlyALargeSchemaWaitsForAnother(t *testing.T) {
	checkingLarge.Lock()
	must.NoError(t, Check([]byte(`{}`)))
	result := make(chan error)
	go func() { result <- Check([]byte(`{"examples":[` + strings.Repeat("{},", largeBytes) + `{}]}`)) }()
	for stacks := make([]byte, 1<<20); !strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "Mutex).lockSlow"); {
		select {
		case err := <-result:
			t.Fatalf("two large schemas were checked at once: %v", err)
		default:
			runtime.Gosched()
		}
	}
	checkingLarge.Unlock()
	must.NoError(t, <-result)
}
