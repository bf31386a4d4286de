package apicall

import "iter"

// Pages yields the pages of a list, starting at cursor. fetch returns a page and the cursor of the
// next, which is nil after the last. An empty page need not be the last. An error ends the sequence.
func Pages[P any](cursor string, fetch func(cursor string) (P, *string, error)) iter.Seq2[P, error] {
	return func(yield func(P, error) bool) {
		for at := &cursor; at != nil; {
			page, next, err := fetch(*at)
			if !yield(page, err) || err != nil {
				return
			}
			at = next
		}
	}
}

// Items is like Pages, but yields the items of each page.
func Items[T any](cursor string, fetch func(cursor string) ([]T, *string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for page, err := range Pages(cursor, fetch) {
			if err != nil {
				yield(*new(T), err)
				return
			}
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
			}
		}
	}
}
