package randtest

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSizes(t *testing.T) {
	short := func(normal, quarter int) int {
		if testing.Short() {
			return quarter
		}
		return normal
	}
	for _, test := range []struct {
		variable             string
		normal, runs, scaled int
	}{
		{"", 8, short(8, 2), short(8, 2)},
		{"", 1, 1, 1},
		{"4", 8, max(4, short(8, 2)), 8},
		{"30", 8, 30, 8},
		{"300", 8, 300, 80},
	} {
		t.Setenv(sizeVariable, test.variable)
		if got := Runs(t, test.normal); got != test.runs {
			t.Errorf("%s=%s: Runs(%d) = %d, want %d", sizeVariable, test.variable, test.normal, got, test.runs)
		}
		if got := Scaled(t, test.normal); got != test.scaled {
			t.Errorf("%s=%s: Scaled(%d) = %d, want %d", sizeVariable, test.variable, test.normal, got, test.scaled)
		}
	}
}

// renamed is a test under another name.
type renamed struct {
	testing.TB
	name string
}

func (r renamed) Name() string { return r.name }

func TestDefaultSeedFollowsFromTheName(t *testing.T) {
	t.Setenv(seedVariable, "")
	const want = 1108591875450590059
	if got := Seed(renamed{t, "TestA"}); got != want {
		t.Errorf("the seed is %d, want %d", got, uint64(want))
	}
	if Seed(renamed{t, "TestB"}) == want {
		t.Error("two tests have the same seed")
	}
}

func TestOnlyNewSeedsChangeTheCases(t *testing.T) {
	for name, draw := range map[string]func(*testing.T) []uint64{
		"Seed": func(t *testing.T) []uint64 { return []uint64{Seed(t)} },
		"Each": func(t *testing.T) (seeds []uint64) {
			Each(t, 8, func(_ *testing.T, seed uint64) { seeds = append(seeds, seed) })
			return seeds
		},
		"Check": func(t *testing.T) (values []uint64) {
			Check(t, func(t *rapid.T) { values = append(values, rapid.Uint64().Draw(t, "value")) })
			return values
		},
	} {
		for _, variable := range []string{"", "0", "42", newSeeds} {
			t.Run(name+"/"+variable, func(t *testing.T) {
				t.Setenv(seedVariable, variable)
				first, second := draw(t), draw(t)
				if slices.Equal(first, second) == (variable == newSeeds) {
					t.Errorf("two runs drew %v and %v", first, second)
				}
			})
		}
	}
}

func TestSeedIsRepeated(t *testing.T) {
	t.Setenv(seedVariable, "")
	t.Setenv(sizeVariable, "3")
	seen := map[uint64]bool{}
	Each(t, 1, func(_ *testing.T, seed uint64) { seen[seed] = true })
	if len(seen) != 3 {
		t.Errorf("%d seeds, want 3", len(seen))
	}
	t.Setenv(seedVariable, "42")
	first, second := Source(t).Uint64(), Source(t).Uint64()
	if first != second {
		t.Error("two sources with one seed differ")
	}
	runs := 0
	Each(t, 5, func(_ *testing.T, seed uint64) {
		if runs++; seed != 42 {
			t.Errorf("the seed is %d", seed)
		}
	})
	if runs != 1 {
		t.Errorf("a given seed was played %d times", runs)
	}
}
