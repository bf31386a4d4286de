package server

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/test/must"
)

func TestEveryFlagSaysWhetherNodesMustAgree(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Cmd]()) {
		name, rule, placeholder := field.Tag.Get("name"), field.Tag.Get("nodes"), field.Tag.Get("placeholder")
		switch {
		case name != "" && !slices.Contains([]string{sameValue, sameSecret, sameUse, ownValue}, rule):
			t.Errorf("--%s needs a valid tag nodes, not %q", name, rule)
		case rule == sameValue && slices.Contains([]string{"SECRET", "TOKEN", "FILE"}, placeholder):
			t.Errorf("--%s would be sent to the other nodes as it is", name)
		}
	}
}

func TestSharedSettingsHaveOnlySaltedHashesOfSecrets(t *testing.T) {
	c, err := ParseFlags("--data-dir", t.TempDir(), "--admin-token", "hunter2-hunter2-hunter2", "--egress-proxy", "http://ann:hunter2@127.0.0.1:3128",
		"--source", "postgres://ann:hunter2@127.0.0.1/db?account=shop")
	must.NoError(t, err)
	cfg, err := c.Load(io.Discard)
	must.NoError(t, err)
	settings := cfg.sharedSettings("one cluster")
	if text := fmt.Sprint(settings); strings.Contains(text, "hunter2") || settings["admin-token"] == cfg.sharedSettings("another")["admin-token"] {
		t.Error(text)
	}
}

func TestOutageMovesTheLeadershipAtMostOnceInTenMinutes(t *testing.T) {
	now := time.Now()
	of := func(kind *condition.Kind, node string, age time.Duration) condition.Condition {
		return condition.Condition{Kind: kind, Subject: condition.Subject{Node: node}, Since: now.Add(-age)}
	}
	outage := of(condition.Outage, "n1", time.Minute)
	for name, c := range map[string]struct {
		list []condition.Condition
		want bool
	}{
		"an outage":         {[]condition.Condition{outage}, true},
		"a short one":       {[]condition.Condition{of(condition.Outage, "n1", time.Second)}, false},
		"another node's":    {[]condition.Condition{of(condition.Outage, "n2", time.Minute)}, false},
		"a recent transfer": {[]condition.Condition{outage, of(condition.LeadershipGivenUp, "n2", 9*time.Minute)}, false},
		"an older one":      {[]condition.Condition{outage, of(condition.LeadershipGivenUp, "n2", 11*time.Minute)}, true},
	} {
		must.Equal(t, name, outageToLeave(&condition.List{Conditions: c.list}, "n1", now) != nil, c.want)
	}
}

func TestPanicOfTheHashesReachesTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		get := onceInBackground(func() map[string]string { panic("a bug") })
		if err := panics.Catch(func() error { get(); return nil }); !panics.Is(err) {
			t.Errorf("the caller has got %v", err)
		}
	})
}

func TestSlowHashesDoNotBlockAComparisonOfSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		computed := 0
		get := onceInBackground(func() map[string]string {
			computed++
			time.Sleep(time.Minute)
			return map[string]string{"join-token": "hash"}
		})
		if began := time.Now(); get() != nil || time.Since(began) != maxHashWait {
			t.Errorf("the first call has taken %s", time.Since(began))
		}
		time.Sleep(time.Minute)
		if settings := get(); len(settings) != 1 || computed != 1 {
			t.Errorf("later the settings are %v, computed %d times", settings, computed)
		}
	})
}
