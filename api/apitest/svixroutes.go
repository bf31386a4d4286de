package apitest

import "github.com/harepost/harepost/api/internal/svix"

// SvixRoutes returns the operations of the router of /api/v1, such as "GET /api/v1/app/{app}". No
// OpenAPI document lists them.
func SvixRoutes() (routes []string) {
	for _, resource := range svix.New(svix.Config{}).Resources {
		for _, r := range resource.Routes {
			routes = append(routes, r.Method+" "+resource.Path)
		}
	}
	return routes
}
