package engine

import "github.com/harepost/harepost/internal/audit"

func init() {
	audit.TrailOf = func(e any) audit.Trail { return e.(*Engine).trail }
}
