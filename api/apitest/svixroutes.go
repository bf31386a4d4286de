package apitest

import "github.com/harepost/harepost/api/internal/svix"

// SvixRoutes returns the operations of the router of /api/v1, such as "GET /api/v1/app/{app}". No
// OpenAPI document lists them.
func SvixRoutes() (routes []string) {
	api, _ := svix.New(nil, svix.Config{}) // fails only for a JWT secret
	for _, r := range api.Dialect().Routes {
		routes = append(routes, r.Method+" "+r.Path)
	}
	return routes
}
