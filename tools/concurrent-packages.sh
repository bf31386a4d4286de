#!/bin/sh
# Prints the directories in which the race detector has something to find:
# tools/concurrent-packages.sh DIR... Such a package starts goroutines, or it has locks or atomics
# that its tests use from several goroutines.
set -eu
starts='^[[:space:]]*go [a-zA-Z(]|\.Go\(|AfterFunc\('

# has DIR PATTERN FIND-ARGUMENTS... reports whether the pattern is in one of the selected Go files.
has() {
	folder=$1 pattern=$2
	shift 2
	find "$folder" -maxdepth 1 -name '*.go' "$@" -exec grep -lE "$pattern" {} + | grep -q .
}

for dir; do
	has "$dir" '^func Test' -name '*_test.go' || continue
	if has "$dir" "$starts" ! -name '*_test.go'; then
		echo "$dir"
	elif has "$dir" '"sync(/atomic)?"' ! -name '*_test.go' && has "$dir" "$starts" -name '*_test.go'; then
		echo "$dir"
	fi
done
