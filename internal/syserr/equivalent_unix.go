//go:build unix

package syserr

// isEquivalent reports false: the POSIX errors are the native ones.
func isEquivalent(_, _ error) bool { return false }
