package api

import (
	"bytes"
	"flag"
	"os"
	"testing"

	"github.com/harepost/harepost/api/internal/openapi"
)

var updateOpenAPI = flag.Bool("update-openapi", false, "write the OpenAPI documents instead of comparing them")

// The checked-in documents are those that the routes, the types and the sources generate.
func TestOpenAPIIsFresh(t *testing.T) {
	t.Parallel()
	s, err := New(nil, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, api := range openapi.APIs {
		want, err := api.Generate(os.DirFS(".."), s.routesOf(api.Root))
		if err != nil {
			t.Fatalf("%s cannot be generated:\n%v", api.Document, err)
		}
		if *updateOpenAPI {
			if err := os.WriteFile("../"+api.Document, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile("../" + api.Document); err != nil {
			t.Fatal(err)
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s is stale: run make api-docs", api.Document)
		}
	}
}
