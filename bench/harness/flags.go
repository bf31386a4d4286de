package harness

import (
	"slices"
	"strings"
)

// ListFlags are the flags of serve that take several values.
var ListFlags = []string{"--egress-allow", "--egress-proxy-bypass", "--join", "--portal-egress-allow", "--portal-frame-ancestors", "--source"}

// Override returns args without the flags that a later one replaces, because the program refuses a flag
// that is given twice. It keeps all of [ListFlags], and the words before the first flag.
func Override(args []string) (kept []string) {
	nameOf := func(arg string) string { name, _, _ := strings.Cut(arg, "="); return name }
	isReplaced := false
	for i, arg := range args {
		if name := nameOf(arg); strings.HasPrefix(name, "--") {
			isReplaced = !slices.Contains(ListFlags, name) && slices.ContainsFunc(args[i+1:], func(later string) bool { return nameOf(later) == name })
		}
		if !isReplaced {
			kept = append(kept, arg)
		}
	}
	return kept
}
