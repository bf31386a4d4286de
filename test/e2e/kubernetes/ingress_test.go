package kubernetes

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// isRouted reports whether an ingress forwards a path. A prefix matches whole elements.
func isRouted(t *testing.T, ingress object, path string) bool {
	for _, rule := range ingress.Spec.Rules {
		for _, p := range rule.HTTP.Paths {
			must.Equal(t, "the type of "+p.Path, p.PathType, "Prefix")
			if strings.HasPrefix(path+"/", strings.TrimSuffix(p.Path, "/")+"/") {
				return true
			}
		}
	}
	return false
}

// routesOf returns the methods by path of one of the server's OpenAPI documents.
func routesOf(t *testing.T, p pod, document string) map[string][]string {
	t.Helper()
	var api struct{ Paths map[string]map[string]any }
	must.NoError(t, json.Unmarshal([]byte(p.call(t, "GET", document, "", "")), &api))
	routes := map[string][]string{}
	for path, item := range api.Paths {
		path = regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, "x")
		for method := range item {
			if method != "parameters" {
				routes[path] = append(routes[path], strings.ToUpper(method))
			}
		}
	}
	if len(routes) < 20 {
		t.Fatalf("%s has only %d paths", document, len(routes))
	}
	return routes
}

func TestIngressRoutesOnlyPublicPaths(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "/hooks"} {
		objects := render(t, "--set=ingress.enabled=true,ingress.host=example.com,ingress.pathPrefix="+prefix)
		ingress, p := objects["Ingress"], newNamespace(t).apply(objects["StatefulSet"])[0]

		private := []string{"/", "/metrics", "/healthz", "/readyz", "/console", "/console/deliveries", "/v1/fan-out/app", "/v2/keys"}
		for path := range routesOf(t, p, "/v1/openapi.json") {
			private = append(private, path)
		}
		for _, path := range private {
			if isRouted(t, ingress, path) || isRouted(t, ingress, prefix+path) {
				t.Errorf("the ingress routes %s", path)
			}
		}

		// The admin token opens no route behind the ingress.
		open := []string{"/api/v1/health", "/api/v1/health/ping", "/api/v1/openapi.json"}
		for path, methods := range routesOf(t, p, "/api/v1/openapi.json") {
			must.Equal(t, path+" is routed", isRouted(t, ingress, prefix+path), true)
			for _, method := range methods {
				status, _, err := p.request(method, prefix+path, adminToken, "")
				if err != nil || status != http.StatusUnauthorized && !slices.Contains(open, path) {
					t.Errorf("%s %s with the admin token: %d %v, want 401", method, path, status, err)
				}
			}
		}

		// A portal's link leads through the ingress, as do the files of its page.
		key := createShop(t, p)
		p.call(t, "POST", prefix+"/api/v1/app", key, `{"name":"Customer","uid":"customer"}`)
		link, err := url.Parse(find(t, p.call(t, "POST", prefix+"/api/v1/auth/app-portal-access/customer", key, "{}"), `"url":"([^"]+)"`))
		must.NoError(t, err)
		must.Equal(t, "the link's origin", link.Scheme+"://"+link.Host, "https://example.com")
		must.Equal(t, link.Path+" is routed", isRouted(t, ingress, link.Path), true)
		page := p.call(t, "GET", link.Path, "", "")
		find(t, page, `(/assets/|"assets/)`)
		for _, m := range regexp.MustCompile(`(?:src|href)="([^"]*assets/[^"]+)"`).FindAllStringSubmatch(page, -1) {
			file, err := link.Parse(m[1])
			must.NoError(t, err)
			must.Equal(t, file.Path+" is routed", isRouted(t, ingress, file.Path), true)
			p.call(t, "GET", file.Path, "", "")
		}
	}
}
