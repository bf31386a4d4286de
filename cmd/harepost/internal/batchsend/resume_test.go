package batchsend

import "testing"

func TestNumbersTextCombinesRanges(t *testing.T) {
	t.Parallel()
	f := func(want string, numbers ...int) {
		t.Helper()
		if got := numbersText(numbers); got != want {
			t.Errorf("%v: %q, want %q", numbers, got, want)
		}
	}
	f("7", 7)
	f("1 to 3, 5, 7 to 8", 1, 2, 3, 5, 7, 8)
	var odd []int
	for i := range 30 {
		odd = append(odd, 2*i+1)
	}
	f("1, 3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29, 31, 33, 35, 37, 39 and 10 more, which --json lists", odd...)
}
