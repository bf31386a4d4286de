package console

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/internal/weburl"
)

// Content security policies.
const (
	// pagePolicy allows only this server's files and API. Trusted Types without a policy make the
	// browser refuse to parse any string as markup or script. The frame ancestors are appended.
	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'; " +
		"frame-ancestors "

	// filePolicy keeps an SVG that is opened as a document from running script or loading files.
	filePolicy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; sandbox; frame-ancestors " + noAncestors

	noAncestors = "'none'"
)

// setSecurityHeaders sets a policy and the headers that go with it.
func setSecurityHeaders(h *fasthttp.ResponseHeader, policy string) {
	h.Set(fasthttp.HeaderContentSecurityPolicy, policy)
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set(fasthttp.HeaderReferrerPolicy, "same-origin")
	if strings.HasSuffix(policy, "frame-ancestors "+noAncestors) {
		h.Set(fasthttp.HeaderXFrameOptions, "DENY")
		h.Set(fasthttp.HeaderCrossOriginResourcePolicy, "same-origin")
	}
}

// originPattern matches an origin as a policy writes it. The first label and the port may be "*".
var originPattern = regexp.MustCompile(`^https?://(\*\.)?[a-zA-Z0-9-]+(\.[a-zA-Z0-9-]+)*(:([0-9]{1,5}|\*))?$`)

// frameAncestors returns the value of the directive frame-ancestors that allows the given origins.
func frameAncestors(origins []string) (string, error) {
	if len(origins) == 0 {
		return noAncestors, nil
	}
	sources := make([]string, len(origins))
	for i, origin := range origins {
		sources[i] = strings.TrimSuffix(strings.TrimSpace(origin), "/")
		if !originPattern.MatchString(sources[i]) {
			return "", fmt.Errorf("%q is not an origin such as https://app.example.com or https://*.example.com", weburl.Mask(origin))
		}
	}
	return strings.Join(sources, " "), nil
}
