package svixclients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// wantOutput checks a test runner's output, because a runner also succeeds if its tests skip.
func wantOutput(t *testing.T, output string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(output, part) {
			t.Errorf("%q is missing from the output:\n%s", part, output)
		}
	}
}

// javaScriptLibraries maps the aliases in package.json to the folder of each library's test.
var javaScriptLibraries = map[string]string{"svix1": "dist", "svix2": "src"}

func TestJavaScriptLibraryPassesItsOwnTests(t *testing.T) {
	for library, folder := range javaScriptLibraries {
		t.Run(library, func(t *testing.T) {
			withEachToken(t, func(t *testing.T, l login) {
				output := l.run(t, filepath.Join("javascript", "node_modules", library, folder),
					"node", "--import=tsx", "--test-reporter=tap", "KitchenSink.test.ts")
				wantOutput(t, output, "# pass 2\n", "# skipped 0\n")
			})
		})
	}
}

func TestJavaScriptLibraryCallsEveryMethod(t *testing.T) {
	for library := range javaScriptLibraries {
		t.Run(library, func(t *testing.T) {
			withEachToken(t, func(t *testing.T, l login) {
				// The 40 routes, getOrCreate and importOpenapi. Only 1.x counts those of transformations, and only 2.x has
				// createBatch, bulkExpungeContent, getOauthConfig and getMtlsConfig.
				count := map[string]string{"svix1": "44", "svix2": "46"}[library]
				wantOutput(t, l.run(t, "javascript", "node", "methods.js", library), "called "+count+" methods\n")
			})
		})
	}
}

func TestJavaScriptLibraryManagesIngestAndPolls(t *testing.T) {
	for library := range javaScriptLibraries {
		for _, script := range []string{"ingest.js", "polling.js"} {
			t.Run(library+"/"+script, func(t *testing.T) {
				withEachToken(t, func(t *testing.T, l login) {
					wantOutput(t, l.run(t, "javascript", "node", script, library), "finished\n")
				})
			})
		}
	}
}

func TestGoLibraryPassesItsOwnTests(t *testing.T) {
	withEachToken(t, func(t *testing.T, l login) {
		output := l.run(t, ".", "go", "test", "-count=1", "-v", "-vet=off", "-run=KitchenSink|AgainstServer",
			"github.com/svix/svix-webhooks/go")
		wantOutput(t, output, "PASS: TestKitchenSink ",
			"PASS: TestApplicationPatchNullableAgainstServer ", "PASS: TestEndpointPatchNullableAgainstServer ")
	})
}

func TestPythonLibraryPassesItsOwnTests(t *testing.T) {
	pytest := os.Getenv("SVIX_PYTEST")
	if pytest == "" {
		t.Skip("needs Python's package index, and SVIX_CHECKOUT with a checkout of svix-webhooks v1.99.1")
	}
	t.Setenv("PYTHONPATH", must(filepath.Abs("python")))
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	withEachToken(t, func(t *testing.T, l login) {
		// The test of the basic headers uses a mock instead of a server.
		output := l.run(t, filepath.Join(os.Getenv("SVIX_CHECKOUT"), "python", "tests"), pytest,
			"--noconftest", "-p", "loopback", "-k", "not basic_headers", "test_kitchen_sink.py", "test_client.py")
		if strings.Contains(output, "skipped") {
			t.Errorf("tests were skipped:\n%s", output)
		}
	})
}
