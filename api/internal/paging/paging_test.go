package paging

import (
	"fmt"
	"strings"
	"testing"
)

func TestSetLimit(t *testing.T) {
	f := func(text string, want int, wantErr error) {
		t.Helper()
		q := Query[int]{Limit: 25, MaxLimit: 100}
		if err := q.SetLimit(text); q.Limit != want || err != wantErr {
			t.Errorf("%q: %d, %v; want %d, %v", text, q.Limit, err, want, wantErr)
		}
	}
	f("+7", 7, nil)
	f("0", 1, ErrRange)
	f("101", 100, ErrRange)
	f("-99999999999999999999", 1, ErrOverflow)
	for _, text := range []string{"", "-", "1.0", "99999999999999999999x"} {
		f(text, 25, ErrSyntax)
	}
}

func TestFillDropsTheItemsFurthestFromTheCursor(t *testing.T) {
	f := func(itemBytes int, backward bool, want string) {
		t.Helper()
		p := Fill([]string{"a", "b", "c"}, backward, func(s *string) string { return strings.Repeat(*s, itemBytes) })
		if got := fmt.Sprintf("%.2s %s-%s cut=%t", p.Data, *p.First, *p.Last, p.Cut); got != want {
			t.Errorf("%d bytes each, backward %t: %s, want %s", itemBytes, backward, got, want)
		}
	}
	f(1, true, `["a "b "c] a-c cut=false`)
	f(maxPageBytes/3, false, `["a "b "c] a-c cut=false`)
	f(maxPageBytes/2, false, `["a "b] a-b cut=true`)
	f(maxPageBytes/2, true, `["b "c] b-c cut=true`)
	f(2*maxPageBytes, true, `["c] c-c cut=true`)
}
