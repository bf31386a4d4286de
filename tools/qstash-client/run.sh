#!/bin/sh
# Installs QStash's client library and tests it against the binary in HAREPOST_TEST_PROGRAM.
# Arguments go to `node --test`. `make qstash-client` builds the server first.
set -eu
cd "$(dirname "$0")"

# missing reports a missing requirement and exits. With CI=true that is a failure.
missing() {
	echo "SKIPPED: $1, so QStash's client library was not tested" >&2
	if [ "${CI:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null || missing "there is no npm"
if ! cmp -s package-lock.json node_modules/installed.json; then
	npm ci --include=dev --ignore-scripts --no-audit --no-fund || missing "npm could not fetch its packages"
	cp package-lock.json node_modules/installed.json
fi

# With these, the library would download another server, or talk to the cloud.
unset QSTASH_DEV QSTASH_REGION
exec node --test --test-reporter=spec "$@" methods.test.js
