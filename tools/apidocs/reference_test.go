package main

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// TestReferenceIsFresh checks that the committed page matches the OpenAPI file.
func TestReferenceIsFresh(t *testing.T) {
	openapi, err := os.ReadFile("../../api/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	want, err := reference(openapi)
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile("../../docs/api-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("docs/api-reference.md is stale: run make api-docs")
	}
}

// TestEveryRouteIsShown: a route without a known tag would be left out.
func TestEveryRouteIsShown(t *testing.T) {
	openapi, err := os.ReadFile("../../api/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	page, err := reference(openapi)
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal(openapi, &file); err != nil {
		t.Fatal(err)
	}
	for path, methods := range file.Paths {
		for method := range methods {
			if method == "parameters" {
				continue
			}
			if heading := "### " + strings.ToUpper(method) + " " + path + "\n"; !bytes.Contains(page, []byte(heading)) {
				t.Errorf("%s is not on the page", strings.TrimSpace(heading))
			}
		}
	}
}

// TestRouteNamesItsCommonParametersAndErrors checks that shared definitions are printed once,
// and that a route names those that not every route has.
func TestRouteNamesItsCommonParametersAndErrors(t *testing.T) {
	openapi, err := os.ReadFile("../../api/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	text, err := reference(openapi)
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	for _, row := range []string{"\n| 408 |", "\n| 401 |", "\n| `consistency` |"} {
		if n := strings.Count(page, row); n != 1 {
			t.Errorf("the row %q is printed %d times, want once", row, n)
		}
	}
	_, send, _ := strings.Cut(page, "### POST /v1/send\n")
	send, _, _ = strings.Cut(send, "\n### ")
	for _, want := range []string{"| `Idempotency-Key` |", "(#common-parameters): `account_id`.", "| 429 |", "400, 401, 404, 507."} {
		if !strings.Contains(send, want) {
			t.Errorf("POST /v1/send lacks %q:\n%s", want, send)
		}
	}
}
