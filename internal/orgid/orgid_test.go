package orgid

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/ksuid"
)

func TestEachNameHasItsOwnID(t *testing.T) {
	const uuid = "0b1c7c1e-5d0a-4c59-9d3e-3f1f6f0a9b11"
	names := make(map[[20]byte]string)
	for _, rest := range []string{
		"", "default", "Default", "default ", "1", "01", strings.Repeat("0", 26) + "1", strings.Repeat("z", 27),
		uuid, strings.ToUpper(uuid), strings.ReplaceAll(uuid, "-", ""), strings.Repeat("é", 124), strings.Repeat("é", 123) + "e",
	} {
		id, ok := Parse(prefix + rest)
		if other, taken := names[id]; !ok || taken {
			t.Errorf("%q: valid %t, same id as %q: %t", rest, ok, other, taken)
		}
		names[id] = rest
	}
}

// The ids are stored.
func TestIDsStayTheSame(t *testing.T) {
	const name = "org_23rb8YdGqMT0qIzpgGwdXfHirMu"
	if id, _ := Parse(name); string(ksuid.Append(nil, prefix, id)) != name {
		t.Errorf("%s has the id %x", name, id)
	}
	if id, _ := Parse("org_default"); hex.EncodeToString(id[:]) != "6c1edc29808ab614e618c45fee273999a22ccc0a" {
		t.Errorf("org_default has the id %x", id)
	}
}

func TestParseRefusesOtherNames(t *testing.T) {
	for _, name := range []string{"", "default", "ORG_a", "org_a\n", "org_\xff", "org_\ufffd", prefix + strings.Repeat("a", 125)} {
		if _, ok := Parse(name); ok {
			t.Errorf("%q is accepted", name)
		}
	}
}
