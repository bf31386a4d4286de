package commands

import "testing"

// A ratio is shown with the server's digits, without floating-point artifacts.
func TestRatioText(t *testing.T) {
	f := func(ratio float64, want string) {
		t.Helper()
		if got := ratioText(&ratio); got != want {
			t.Errorf("%v is shown as %q, want %q", ratio, got, want)
		}
	}
	f(0.9973, "99.73 %")
	f(0.07, "7 %")
	f(0.5556, "55.56 %")
	f(1, "100 %")
	f(0, "0 %")
}
