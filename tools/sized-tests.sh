#!/bin/sh
# Prints a pattern for `go test -run` with the tests that -short skips or shrinks:
# tools/sized-tests.sh DIR... The other tests of these packages are the same in `make test`.
set -eu
for dir; do cat "$dir"/*_test.go; done | awk '
	/^func / { name = $0; sub(/^func (\([^)]*\) )?/, "", name); sub(/[[(].*/, "", name) }
	/testing\.Short\(\)|harnesstest\.Long\(|randtest\.(Each|Runs|Scaled)\(/ && name !~ /^Benchmark/ {
		if (name !~ /^(Test|Fuzz)/) {
			print "sized-tests.sh: " name " depends on -short, but is no test: pass it the size" >"/dev/stderr"
			failed = 1
		}
		if (!seen[name]++) names = names (names ? "|" : "") name
	}
	END { if (failed || !names) exit 1; print "^(" names ")$" }'
