package osfile

import (
	"fmt"
	"os"
	"sync"
)

// A DirLock is an exclusive lock on a directory. It ends with Close or with the process.
type DirLock struct{ release func() error }

// LockDir locks a directory without creating anything in it. The error matches
// syscall.EAGAIN if the directory is locked already. The lock follows a rename.
func LockDir(dir string) (*DirLock, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	release, err := lockDir(d)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return &DirLock{sync.OnceValue(release)}, nil
}

// Close releases the lock. It may be called twice, and on nil.
func (l *DirLock) Close() error {
	if l == nil {
		return nil
	}
	return l.release()
}
