package engine

import "github.com/harepost/harepost/internal/search"

func init() {
	search.FinderOf = func(e any) search.Finder { return e.(*Engine).finder }
}
