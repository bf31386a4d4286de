package console

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

const svgStart = `<svg xmlns="http://www.w3.org/2000/svg"`

// get returns a new site's response. headers are "Name: value".
func get(t *testing.T, cfg Config, path string, headers ...string) *fasthttp.Response {
	t.Helper()
	site, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var ctx fasthttp.RequestCtx
	ctx.Request.SetRequestURI(path)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		ctx.Request.Header.Set(name, value)
	}
	if p, ok := errors.AsType[*problem.Problem](site.serve(&ctx)); ok {
		problem.Write(&ctx, p)
	}
	return &ctx.Response
}

func TestSiteServesEachPathWithItsHeaders(t *testing.T) {
	// f looks for words in the whole response. A word after "!" must be absent.
	f := func(cfg Config, path string, words ...string) {
		t.Helper()
		got := get(t, cfg, path).String()
		for _, word := range words {
			if text, absent := strings.CutPrefix(word, "!"); strings.Contains(got, text) == absent {
				t.Errorf("%s: want %q in\n%.1500s", path, word, got)
			}
		}
	}
	current := assetsPath + assets().version
	branded := Config{PortalLogo: []byte(svgStart + "/>"), PortalFrameAncestors: []string{"https://a.example/", " http://*.b.example:*"}}
	for _, path := range []string{"/console", "/console/", "/console/deliveries/hr_1?x=y"} {
		f(branded, path, "200 OK", current[1:]+"/console/main.js", "text/html", "no-cache", "nosniff", "frame-ancestors 'none'",
			"X-Frame-Options: DENY", "default-src 'none'", "require-trusted-types-for", "!unsafe", "!data-logo")
		f(Config{Disabled: true}, path, "404 Not Found", "--no-console")
	}
	for _, path := range []string{"/console/portal", "/console/portal/endpoints", "/console/portal/../deliveries"} {
		f(Config{Disabled: true}, path, current+"/portal/", "frame-ancestors 'none'", "!data-logo")
		f(branded, path, "frame-ancestors https://a.example http://*.b.example:*\r", "!X-Frame-Options", `<html data-logo data-hosts="https://a.example http://*.b.example:*"`, "!unsafe")
	}
	f(branded, logoPath, svgType, "sandbox;", "default-src 'none'", "nosniff")
	f(Config{}, current+"/shared/dom.js", "text/javascript", "immutable")
	f(Config{}, assetsPath+"older/shared/dom.js", "200 OK", "no-store", "!immutable")
	for _, path := range []string{logoPath, current, current + "/console.html", current + "/shared", current + "/../site.go"} {
		f(Config{}, path, "404 Not Found", "!immutable")
	}
}

func TestPageFindsItsAssetsUnderAnySubPath(t *testing.T) {
	for _, path := range []string{"/console", "/console/", "/console/deliveries/hr_1?x=a/b", "/console/portal", "/console/portal/endpoints/ep_1/edit/"} {
		links := reference.FindAllStringSubmatch(string(get(t, Config{}, path).Body()), -1)
		if len(links) != 6 {
			t.Errorf("%s has the links %q", path, links)
		}
		for _, link := range links {
			if got := resolve(t, "/a/b"+path, link[1]); !strings.HasPrefix(got, "/a/b"+assetsPath+assets().version+"/") {
				t.Errorf("%s links to %s", path, got)
			}
		}
	}
	if resp := get(t, Config{}, Root+strings.Repeat("/", maxPageDepth)); resp.StatusCode() != 404 {
		t.Errorf("a path that is too deep: %s", resp)
	}
}

func TestFileIsCompressedOnlyIfAccepted(t *testing.T) {
	for accepted, want := range map[string]string{"": "", "br": "", "gzip; q=0": "", "br,GZIP": "gzip", "br, gzip;q=0.5": "gzip"} {
		resp := get(t, Config{}, assetsPath+"x/shared/dom.js", "Accept-Encoding: "+accepted)
		body, err := resp.BodyUncompressed()
		if got := string(resp.Header.ContentEncoding()); got != want || err != nil || !bytes.Equal(body, mustRead("assets/shared/dom.js")) {
			t.Errorf("%q: encoding %q, want %q; %d bytes, error %v", accepted, got, want, len(body), err)
		}
	}
}

func TestPageIsNotModifiedUntilItsPolicyChanges(t *testing.T) {
	cached := "If-None-Match: " + string(get(t, Config{}, portalPath).Header.Peek("ETag"))
	if resp := get(t, Config{}, portalPath, cached); resp.StatusCode() != 304 || len(resp.Body()) > 0 {
		t.Errorf("the same page: %s", resp)
	}
	if resp := get(t, Config{PortalFrameAncestors: []string{"https://a.example"}}, portalPath, cached); resp.StatusCode() != 200 {
		t.Errorf("another policy: %s", resp)
	}
}

func TestFrameAncestorsMustBeOrigins(t *testing.T) {
	for _, origin := range []string{"", "*", "a.example", "https://*", "https://a.example/path", "https://a.example; script-src *", "https://a\nb"} {
		if _, err := frameAncestors([]string{origin}); err == nil {
			t.Errorf("%q is accepted", origin)
		}
	}
}

// logos maps files to their content type, or to a part of the error.
var logos = map[string]string{
	"\x89PNG\r\n\x1a\n": "image/png",
	"\ufeff" + `<?xml version="1.0" encoding="iso-8859-1"?><!-- c -->` + svgStart + `><path opacity="1"/></svg>`: svgType,

	"":                            "must be a PNG",
	"<svg/>":                      "xmlns",
	"<html></html>":               "must be a PNG",
	svgStart + "><g>":             "not valid SVG",
	svgStart + "><script/></svg>": "has script",
	svgStart + ` onload="f()"/>`:  "has script",
	svgStart + `><a href="JavaScript:f()"/></svg>`: "has script",
}

func TestLogoMustBeAnImageWithoutScript(t *testing.T) {
	for logo, want := range logos {
		got, err := logoType([]byte(logo))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", logo, got, want)
		}
	}
}

func FuzzLogoType(f *testing.F) {
	for logo := range logos {
		f.Add([]byte(logo))
	}
	f.Fuzz(func(t *testing.T, logo []byte) {
		if got, err := logoType(logo); err == nil && !strings.HasPrefix(got, "image/") {
			t.Errorf("content type %q", got)
		}
	})
}
