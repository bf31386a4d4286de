package weburl

import "testing"

func TestParseAcceptsStrayPercent(t *testing.T) {
	if u, err := Parse("https://x.example:8443/50%off"); err != nil || u.Host != "x.example:8443" || u.Path != "/50%off" {
		t.Errorf("%v, %v", u, err)
	}
}
