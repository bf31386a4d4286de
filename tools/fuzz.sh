#!/usr/bin/env bash
# Runs every fuzz target of the module in turn: tools/fuzz.sh FUZZTIME.
# Go fuzzes one target at a time, so this script finds them by name. A failing input is
# saved in the package's testdata/fuzz and stops the run.
set -euo pipefail
cd "$(dirname "$0")/.."

fuzztime=${1:?usage: tools/fuzz.sh FUZZTIME}
targets=0
while IFS=: read -r file name; do
	echo "== $(dirname "$file") $name, $fuzztime"
	go test -run='^$' -fuzz="^$name\$" -fuzztime="$fuzztime" -fuzzminimizetime=10x "$(dirname "$file")"
	targets=$((targets + 1))
done < <(grep -rEo --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . | sed 's/func //' | grep -v '^\./tools/\|^\./out/' | sort)

echo "$targets targets, nothing found"
[ "$targets" -gt 0 ]
