package api

import (
	_ "embed"
	"encoding/json/v2"
	"path"
	"sync"
)

// openAPI is the OpenAPI document, which `make api-docs` generates. Tests check that it matches
// every response.
//
//go:embed openapi.json
var openAPI []byte

// OpenAPI returns the document served at /v1/openapi.json. The caller must not modify it.
func OpenAPI() []byte { return openAPI }

// queryParameters returns the names of each operation's query parameters, by the operation's id. The server
// refuses any other, so the document cannot differ from what it accepts.
var queryParameters = sync.OnceValue(func() map[string][]string {
	type parameter struct {
		Ref  string `json:"$ref"`
		Name string `json:"name"`
		In   string `json:"in"`
	}
	type operation struct {
		ID         string      `json:"operationId"`
		Parameters []parameter `json:"parameters"`
	}
	var document struct {
		Paths      map[string]struct{ Get, Post, Put, Patch, Delete operation } `json:"paths"`
		Components struct {
			Parameters map[string]parameter `json:"parameters"`
		} `json:"components"`
	}
	if err := json.Unmarshal(openAPI, &document, json.MatchCaseInsensitiveNames(true)); err != nil {
		panic(err) // it is embedded
	}
	names := map[string][]string{}
	for _, r := range document.Paths {
		for _, operation := range []operation{r.Get, r.Post, r.Put, r.Patch, r.Delete} {
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = document.Components.Parameters[path.Base(p.Ref)]
				}
				if p.In == "query" {
					names[operation.ID] = append(names[operation.ID], p.Name)
				}
			}
		}
	}
	return names
})
