package scheduler

import "testing"

func TestItemsAddedInOrderFormAChain(t *testing.T) {
	s := New(Options{})
	for n := range 100 {
		s.Add(home, due(n, clock), 1, clock)
	}
	for id, i := range s.byID {
		if s.items.at(i).right != 0 {
			t.Fatalf("item %x has two children, so removing it needs a merge", id)
		}
	}
}

func TestChainKeepsOrderWithLateAndCanceledItems(t *testing.T) {
	s := New(Options{})
	add := func(numbers ...int) {
		for _, n := range numbers {
			s.Add(home, due(n, clock), 1, clock)
		}
	}
	add(2, 4, 9, 3)
	s.Cancel(home, due(9, clock).ID)
	add(1, 5, 8, 6, 7)
	for n := 1; n <= 8; n++ {
		d, ok := s.Next(clock)
		if !ok || d.Item.ID != due(n, clock).ID {
			t.Fatalf("started %x, %t; want item %d", d.Item.ID, ok, n)
		}
		s.Done(home, d.Item.ID, Ended{Verdict: Healthy}, clock)
	}
}
