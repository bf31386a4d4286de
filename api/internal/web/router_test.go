package web

import "testing"

func testRouter() *Router {
	routes := func(paths ...string) (list []Route) {
		for _, path := range paths {
			list = append(list, Route{Method: "GET", Path: path, Scope: NoScope})
		}
		return list
	}
	return NewRouter(
		&Dialect{Routes: routes("/v1/a", "/v1/a/all", "/v1/a/{id}", "/v1/a/{id}/b", "/v1/a/{id}/b/{name}")},
		&Dialect{Root: "/v2", Routes: routes("/v2/a", "/v2/t/{id}", "/v2/t/{id}/b", "/v2/t/{name...}")},
		&Dialect{Root: "/v2/beta", Routes: routes("/v2/beta/a")},
	)
}

func TestRouterFindsDialectResourceAndParameters(t *testing.T) {
	rt := testRouter()
	for path, want := range map[string][4]string{ // root, resource, {id}, {name}
		"/v1/a":           {"", "/v1/a"},
		"/v1/a/all":       {"", "/v1/a/all"},
		"/v1/a/all/b":     {"", "/v1/a/{id}/b", "all"},
		"/v1/a/x%2Fy/b/z": {"", "/v1/a/{id}/b/{name}", "x/y", "z"},
		"/v1/a/%zz":       {"", "/v1/a/{id}", "%zz"},
		"/v1/a/":          {},
		"/v1/a//b":        {},
		"/v1/a/x/c":       {},
		"/v1":             {},
		"":                {},
		"/v2x/a":          {},
		"/v2":             {"/v2"},
		"//v2/a":          {"/v2"},
		"/v2/a":           {"/v2", "/v2/a"},
		"/v2/t/":          {"/v2"},
		"/v2/t/x":         {"/v2", "/v2/t/{id}", "x"},
		"/v2/t/x/b":       {"/v2", "/v2/t/{id}/b", "x"},
		"/v2/t/x://y/b/":  {"/v2", "/v2/t/{name...}", "", "x://y/b/"},
		"/v2/beta/a":      {"/v2/beta", "/v2/beta/a"},
	} {
		d, m := rt.Find([]byte(path))
		got := [4]string{d.Root}
		if m.Resource != nil {
			got = [4]string{d.Root, m.Resource.Path, m.PathValue("id"), m.PathValue("name")}
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", path, got, want)
		}
	}
}

// Every route must declare the scope that it needs.
func TestRouterRefusesConflictingAndUnscopedRoutes(t *testing.T) {
	for why, second := range map[string]Route{
		"a route twice":          {Method: "GET", Path: "/v1/{id}", Scope: NoScope},
		"two names of a value":   {Method: "PUT", Path: "/v1/{name}", Scope: NoScope},
		"another dialect's path": {Method: "GET", Path: "/v2/a", Scope: NoScope},
		"no scope":               {Method: "GET", Path: "/v3", Access: 1},
		"no scope in public":     {Method: "GET", Path: "/v3"},
		"open to every key":      {Method: "GET", Path: "/v3", Access: 1, Scope: NoScope},
		"too many parameters":    {Method: "GET", Path: "/{a}/{b}/{c}/{d}", Scope: NoScope},
	} {
		t.Run(why, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("the route was added")
				}
			}()
			NewRouter(&Dialect{Routes: []Route{{Method: "GET", Path: "/v1/{id}", Scope: NoScope}, second}}, &Dialect{Root: "/v2"})
		})
	}
}
