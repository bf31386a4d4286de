package console

import (
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
)

// reference matches a link in a page, or an import in a module or style sheet.
var reference = regexp.MustCompile(`"((?:console|\.\.?)/[^"]+\.(?:js|css|svg))"`)

// resolve returns the path that a browser requests for a link in the file at base.
func resolve(t *testing.T, base, link string) string {
	t.Helper()
	u, err := url.Parse(base)
	if err != nil {
		t.Fatal(err)
	}
	return u.ResolveReference(&url.URL{Path: link}).Path
}

// The first view is a page with every file that it refers to, directly or not.
func TestFirstViewStaysSmall(t *testing.T) {
	for page, maxBytes := range map[string]int{Root: 360_000, portalPath: 200_000} {
		seen, total := map[string]bool{}, 0
		var load func(url string)
		load = func(url string) {
			if seen[url] {
				return
			}
			seen[url] = true
			resp := get(t, Config{}, url, "Accept-Encoding: gzip")
			body, err := resp.BodyUncompressed()
			if err != nil || resp.StatusCode() != 200 {
				t.Fatalf("%s: status %d, error %v", url, resp.StatusCode(), err)
			}
			total += len(resp.Header.Header()) + len(resp.Body())
			for _, match := range reference.FindAllStringSubmatch(string(body), -1) {
				load(resolve(t, url, match[1]))
			}
		}
		load(page)
		t.Logf("%s: %d files, %d bytes with headers", page, len(seen), total)
		if total >= maxBytes {
			t.Errorf("%s has %d bytes; the limit is %d", page, total, maxBytes)
		}
		if !seen[assetsPath+assets().version+"/shared/dom.js"] {
			t.Errorf("%s: the test did not follow the imports", page)
		}
	}
}

// The policy blocks these in a browser, but only when the code runs.
func TestAssetsNeedNothingThatThePolicyForbids(t *testing.T) {
	rules := []struct{ what, extensions, pattern string }{
		{"parses a string as markup", ".js", `(inner|outer|insertAdjacent|set)HTML|document\.write|srcdoc|DOMParser|ContextualFragment`},
		{"runs a string as script", ".js", `\b(eval|Function)\(`},
		{"has inline script", ".html .svg", `<script[^>]*>\s*[^<\s]|\son\w+=|javascript:`},
		{"has inline style", ".html", `<style|\sstyle=`},
		{"names another host", ".js .css .html .svg", `(https?:|wss?:|["'(])//[\w-]+\.[\w.-]+`},
	}
	// Comments, the SVG namespace, links to the manual and the examples in forms load nothing.
	harmless := regexp.MustCompile(`(?m)^\s*(//|/\*|\* ).*|http://www\.w3\.org/2000/svg|https://github\.com/harepost/harepost/blob/main/docs/|http://127\.0\.0\.1:9000/|https://([\w-]+\.)*(example|your-app)\.com`)
	err := fs.WalkDir(embedded, "assets", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		extension, text := path.Ext(name), harmless.ReplaceAll(mustRead(name), nil)
		if extension != ".html" && assetTypes[extension] == "" {
			t.Errorf("%s is not served: add its type to assetTypes", name)
		}
		for _, rule := range rules {
			if found := regexp.MustCompile(rule.pattern).Find(text); found != nil && strings.Contains(rule.extensions, extension) {
				t.Errorf("%s %s: %s", name, rule.what, found)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
