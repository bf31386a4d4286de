package pasted

import "testing"

func TestBytesHaveUnits(t *testing.T) {
	for text, want := range map[string]float64{
		"300": 300, "300B": 300, "64KiB": 64 << 10, "1.5 mib\r": 3 << 19, "2Gi": 2 << 30, "1kB": 1e3, "20GB": 20e9, "1TiB": 1 << 40,
	} {
		if got, err := Bytes(text); got != want || err != nil {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "MiB", "512M", "1g", "1,5GB", "1 bit", "1é", "NaN", "Inf"} {
		if got, err := Bytes(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
