package load

import (
	"fmt"
	"runtime"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if runtime.GOOS != "linux" {
		fmt.Println("skipped: the benchmark needs Linux")
		return
	}
	goleak.VerifyTestMain(m)
}
