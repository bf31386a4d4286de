package command

import (
	"os"
	"regexp"
	"strconv"
	"testing"
)

// A node stops at a kind without a row.
func TestEveryKindHasItsRow(t *testing.T) {
	source, err := os.ReadFile("kind.go")
	constants := regexp.MustCompile(`(Kind\w+) +Kind = (\d+)`).FindAllStringSubmatch(string(source), -1)
	if err != nil || len(constants) != len(samples()) {
		t.Errorf("%d kinds have %d samples, %v", len(constants), len(samples()), err)
	}
	for _, c := range constants {
		if n, _ := strconv.Atoi(c[2]); kinds[n] == unknownKind {
			t.Errorf("%s has no row in kinds", c[1])
		}
	}
}
