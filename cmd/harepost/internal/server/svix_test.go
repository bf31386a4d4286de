package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
)

func writeTempFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestSvixSettingsBecomeOptions(t *testing.T) {
	cfg, err := mustParseServe(t, "--data-dir", "x", "--dev", "--config", writeTempFile(t, `
		svix-jwt-secret-file = `+writeTempFile(t, "a secret\n")+`
		svix-jwt-algorithm = hs512
		svix-https-only = true
		svix-retry-schedule = 10ms, 1d
		svix-timeout = 2s
		svix-disable-after = 0s
		svix-signature = ed25519
		retention-messages = 2d
		endpoints-per-app = 7
		portal-budget-bytes = 2000000
		portal-egress-allow = 192.0.2.0/24`)).Load(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if want := (api.SvixOptions{JWTSecret: "a secret", JWTAlgorithm: "HS512", HTTPSOnly: true}); cfg.svix != want {
		t.Errorf("got %+v, want %+v", cfg.svix, want)
	}
	want := engine.FanOutOptions{
		RetrySchedule: []time.Duration{10 * time.Millisecond, 24 * time.Hour}, Timeout: 2 * time.Second,
		DisableAfter: -1, RetainMessages: 48 * time.Hour, Ed25519: true, EndpointsPerApp: 7, BudgetBytes: 2_000_000,
	}
	if !reflect.DeepEqual(cfg.fanOut, want) {
		t.Errorf("got %+v, want %+v", cfg.fanOut, want)
	}
	if got := fmt.Sprint(cfg.portalAllow); got != "[192.0.2.0/24]" {
		t.Errorf("customers may reach %s; --dev must not add loopback", got)
	}
	if none, err := parseRetrySchedule("none"); none == nil || len(none) > 0 {
		t.Errorf("none = %#v, %v; nil would select the default", none, err)
	}
}

func TestBadSvixSettingsAreNamedWithoutTheSecret(t *testing.T) {
	const secret = "hunter2"
	for _, settings := range []string{
		"svix-jwt-secret = '" + secret,
		"svix-jwt-secret-file = x\nsvix-jwt-secret = " + secret,
		"svix-jwt-algorithm = RS256\nsvix-jwt-secret = " + secret,
		"svix-jwt-algorithm = EdDSA",
		"svix-retry-schedule = 5,300", "svix-retry-schedule = 0s", "svix-retry-schedule = 31d",
		"svix-retry-schedule = 1s" + strings.Repeat(",1s", maxRetries),
		"svix-timeout = 0s", "svix-timeout = 1h", "svix-disable-after = -1s", "retention-messages = 0s",
		"endpoints-per-app = 0", "endpoints-per-app = 10001", "portal-budget-bytes = 1000", "portal-egress-allow = 192.0.2.1/24",
	} {
		c, err := ParseFlags("--data-dir", "x", "--config", writeTempFile(t, settings))
		if err == nil {
			_, err = c.Load(io.Discard)
		}
		if flag, _, _ := strings.Cut(settings, " "); err == nil || !strings.Contains(err.Error(), flag) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
