// Package osfile has the file operations that differ between operating systems.
//
// Use [FS] instead of Pebble's vfs.Default, and [LockDir] to keep other processes out of a
// directory. With the build tag "portable", FS uses only the calls that every system has,
// so that tests on Linux cover that path. The package has no goroutines.
package osfile
