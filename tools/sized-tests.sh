#!/bin/sh
# Prints the arguments with which `go test` runs the tests that -short skips or shrinks:
# tools/sized-tests.sh DIR... The other tests of these packages are the same in `make test`.
set -eu
# shellcheck disable=SC2016 # the quoted text is awk's
for dir; do find "$dir" -maxdepth 1 -name '*_test.go' | sort; done | xargs awk '
	FNR == 1 { dir = FILENAME; sub(/\/[^\/]*$/, "", dir) }
	/^func / {
		name = $0; sub(/^func (\([^)]*\) )?/, "", name); sub(/[[(].*/, "", name)
		isTest = name ~ /^(Test|Fuzz)/ && name != "TestMain"
		if (isTest) { tests[++count] = name; dirOf[count] = dir }
	}
	/testing\.Short\(\)|harnesstest\.Long\(|randtest\.(Each|Runs|Scaled|Check)\(/ && name !~ /^Benchmark/ {
		if (!seen[dir]++) dirs = dirs " " dir
		if (isTest) sized[count]
		else whole[dir] # any test of the package may call this helper
	}
	END {
		for (i = 1; i <= count; i++) {
			if (i in sized || dirOf[i] in whole) names = names (names ? "|" : "") tests[i]
		}
		if (!names) exit 1
		print "-run=^(" names ")$" dirs
	}'
