#!/bin/sh
# Checks the repository's JavaScript with check.js, then tests check.js itself.
set -eu
cd "$(dirname "$0")"

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so no JavaScript was checked" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null || missing "there is no npm"
if ! cmp -s package-lock.json node_modules/installed.json; then
	npm ci --include=dev --ignore-scripts --no-audit --no-fund || missing "npm could not fetch its packages"
	# A dependency of ESLint includes Go source, which gofmt and `go vet ./...` would pick up.
	find node_modules -name '*.go' -delete
	cp package-lock.json node_modules/installed.json
fi
node check.js ../..
node --test --test-reporter=spec check.test.js
