package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/api"
)

func TestInvalidPublicURLNamesTheFlag(t *testing.T) {
	flags := consoleFlags{PublicURL: "example.com/hooks"}
	if _, err := flags.publicURL(); err == nil || !strings.Contains(err.Error(), `--public-url "example.com/hooks" does not start with`) {
		t.Errorf("error %v", err)
	}
}

func TestConsoleFlagsAreValidated(t *testing.T) {
	logo := func(content string) consoleFlags {
		path := filepath.Join(t.TempDir(), "logo")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return consoleFlags{PortalLogo: path}
	}
	largest := "GIF89a" + strings.Repeat("x", api.MaxPortalLogoBytes-6)
	if o, err := new(logo(largest)).consoleOptions(); err != nil || string(o.PortalLogo) != largest {
		t.Errorf("the largest logo: %d bytes, error %v", len(o.PortalLogo), err)
	}
	for want, flags := range map[string]consoleFlags{
		"at most 200 KiB":               logo(largest + "x"),
		"must be a PNG":                 logo(""),
		"--portal-logo: open":           {PortalLogo: filepath.Join(t.TempDir(), "missing")},
		`--portal-frame-ancestors: "*"`: {PortalFrameAncestors: []string{"*"}},
	} {
		if _, err := flags.consoleOptions(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
