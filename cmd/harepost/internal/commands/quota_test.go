package commands

import "testing"

func TestQuotaFlagIsReadAndFormatted(t *testing.T) {
	for text, want := range map[string]string{
		"1000/24h": "1000/1d", "1000/day": "1000/1d", "10 / 90s": "10/90s", "5/2w": "5/14d", "7/120m": "7/2h",
		"1000": "", "0/1s": "", "x/1s": "", "5/1500ms": "", "5/0s": "", "5/60": "",
	} {
		var f quotaFlag
		if err := f.UnmarshalText([]byte(text)); (err != nil) != (want == "") || err == nil && quotaText(f.quota) != want {
			t.Errorf("%q is read as %+v, %v; want %q", text, f.quota, err, want)
		}
	}
}
