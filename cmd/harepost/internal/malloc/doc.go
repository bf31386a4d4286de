// Package malloc configures the C library's allocator when the program is loaded.
//
// In a build with cgo, Pebble allocates its block cache with malloc. glibc gives each thread its
// own arena, and reuses freed memory only within that arena. Goroutines move between threads, so
// many arenas each grow towards the size of the whole cache. Importing this package limits glibc to
// one arena, unless the operator has set MALLOC_ARENA_MAX. Other builds are not affected.
package malloc
