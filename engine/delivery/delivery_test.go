package delivery

import (
	"testing"
	"time"
)

func TestFilterIncludesSinceExcludesUntilAndMatchesWholeNames(t *testing.T) {
	created := time.Date(2026, 6, 10, 14, 0, 0, 0, time.UTC)
	later := created.Add(time.Millisecond)
	d := Delivery{Status: Queued, CreatedAt: created, Host: "hooks.example.com", Labels: []string{"red"}}
	for name, c := range map[string]struct {
		filter Filter
		want   bool
	}{
		"since its creation": {Filter{Since: created}, true},
		"since later":        {Filter{Since: later}, false},
		"until its creation": {Filter{Until: created}, false},
		"until later":        {Filter{Until: later}, true},
		"its host":           {Filter{Host: "hooks.example.com"}, true},
		"its host's parent":  {Filter{Host: "example.com"}, false},
		"its label":          {Filter{Label: "red"}, true},
		"its label's prefix": {Filter{Label: "re"}, false},
	} {
		if got := c.filter.Match(&d); got != c.want {
			t.Errorf("%s: matches is %t, want %t", name, got, c.want)
		}
	}
}
