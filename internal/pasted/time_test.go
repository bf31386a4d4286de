package pasted

import (
	"errors"
	"testing"
	"time"
)

func TestTimeReadsOtherSystems(t *testing.T) {
	at := time.Date(2026, 6, 10, 14, 22, 10, 0, time.UTC)
	for after, texts := range map[time.Duration][]string{
		0: {
			"2026-06-10T14:22:10Z", "2026-06-10t14:22:10z", "2026-06-10 14:22:10Z", " \"2026-06-10T14:22:10Z\"\n",
			"2026-06-10 14:22:10+00", "2026-06-10T16:22:10+0200", "2026-06-10T19:52:10 05:30", "2026-06-10 16:22:10  0200",
			"2026-06-10 9:22:10-05", "2026-06-10T09:22:10−05:00", "2026-06-10\u00a014:22:10 UTC", "2026/06/10 14:22:10 GMT",
			"2026-06-10 16:22:10 +0200 CEST m=+0.01", "2026-06-10 11:22:10 -0300 -03", "2026-06-10T16:22:10+02:00[Europe/Berlin]",
			"2026-06-10T14:22:10Z[UTC]", "20260610T142210Z", "1781101330", "1781101330000",
			"Wed, 10 Jun 2026 14:22:10 GMT", "Wed, 10 Jun 2026 16:22:10 +0200", "Wed Jun 10 14:22:10 UTC 2026",
			"Wed Jun 10 16:22:10 2026 +0200", "Wed Jun 10 2026 16:22:10 GMT+0200 (Central European Summer Time)",
		},
		-10 * time.Second:      {"2026-06-10T14:22Z", "2026-06-10 16:22 +02:00"},
		120 * time.Millisecond: {"2026-06-10 14:22:10,12+00", "1781101330.12", "1781101330120", "1781101330120000"},
		123456789:              {"2026-06-10 14:22:10.123456789 +0000 UTC", "1781101330123456789", "2026-06-10T14:22:10.1234567891Z"},
	} {
		for _, text := range texts {
			if got, err := Time(text, nil); err != nil || !got.Equal(at.Add(after)) {
				t.Errorf("%q: %s, %v", text, got, err)
			}
		}
	}
}

func TestTimeWithoutZoneNeedsLocation(t *testing.T) {
	local := time.FixedZone("", 2*60*60)
	for text, want := range map[string]error{"2026-06-10T00:00:00": errNoZone, "2026-06-10 00:00": errNoZone, "2026-06-10": errNoClock} {
		if _, err := Time(text, nil); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", text, err, want)
		}
		if got, err := Time(text, local); err != nil || !got.Equal(time.Date(2026, 6, 10, 0, 0, 0, 0, local)) {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}

func TestTimeRefusesWhatIsAmbiguous(t *testing.T) {
	for want, texts := range map[error][]string{
		errZoneName: {"2026-06-10 14:22:10 CST", "Wed Jun 10 14:22:10 IST 2026"},
		errDayOrder: {"06/10/2026 14:22", "10.06.26"},
		ErrNoTime: {
			"", "yesterday", "0", "178110133", "17811013300", "20260610142210", "2026-02-30", "2026-06-10 25:00Z", "2026-06-10 02:22:10 PM",
			"2026-06-10T14:22:10+99", "9999-12-31T23:59:59-01:00", "Jun 10 14:22:10 UTC", "2026-06-10T14:22:10Z junk",
		},
	} {
		for _, text := range texts {
			if got, err := Time(text, time.UTC); !errors.Is(err, want) {
				t.Errorf("%q: %s, %v; want %v", text, got, err, want)
			}
		}
	}
}
