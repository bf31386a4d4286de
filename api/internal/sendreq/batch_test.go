package sendreq

import (
	"encoding/json"
	"testing"
)

func FuzzSplitBatch(f *testing.F) {
	for _, seed := range []string{"[]", `[{"a":1},2]`, "{}\n{}\r\n\n", "[[[[", "\"\\\n\"", "[1,]", "null", "\xff"} {
		f.Add([]byte(seed), true)
		f.Add([]byte(seed), false)
	}
	f.Fuzz(func(t *testing.T, body []byte, lines bool) {
		split := SplitArray
		if lines {
			split = SplitLines
		}
		const maxSends = 5
		raw, err := split(body, maxSends)
		if len(raw) > maxSends {
			t.Errorf("%d sends", len(raw))
		}
		for _, r := range raw {
			if err == nil && !lines && !json.Valid(r) {
				// encoding/json must accept everything that jsontext accepts.
				t.Errorf("%q is not JSON", r)
			}
			if len(r) == 0 {
				t.Error("an empty send")
			}
		}
	})
}
