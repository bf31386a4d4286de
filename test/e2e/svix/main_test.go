package svix

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestMain(m *testing.M) { cmdtest.MainLong(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
