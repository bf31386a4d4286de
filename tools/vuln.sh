#!/usr/bin/env bash
# Checks reachable code for known vulnerabilities, and fails if it finds any. If the
# database is unreachable, it prints a warning, and fails only with HAREPOST_TEST_STRICT=true.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

errors=$(mktemp)
trap 'rm -f "$errors"' EXIT
go tool -modfile=tools/go.mod govulncheck ./... 2> >(tee "$errors" >&2)
status=$?
wait # for tee

if [ "$status" -ne 0 ] && grep -q '^govulncheck: fetching vulnerabilities: .*dial\|^govulncheck: fetching vulnerabilities: .*proxyconnect' "$errors"; then
	echo
	echo "*** NOT CHECKED: the vulnerability database cannot be reached from this machine."
	[ "${HAREPOST_TEST_STRICT:-}" = true ] || exit 0
fi
exit "$status"
