#!/bin/sh
# Installs the packages of a folder of test/, and runs its tests against the binary in
# HAREPOST_TEST_PROGRAM. Further arguments go to `node --test`. The Makefile builds the server first.
set -eu
cd "$(dirname "$0")/$1"
folder=$1
shift

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so the tests of test/$folder did not run" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null || missing "there is no npm"
if ! cmp -s package-lock.json node_modules/installed.json; then
	npm ci --include=dev --ignore-scripts --no-audit --no-fund || missing "npm could not fetch its packages"
	cp package-lock.json node_modules/installed.json
fi

# With these, QStash's library would download another server, or talk to the cloud.
unset QSTASH_DEV QSTASH_REGION
exec node --test --test-reporter=spec "$@" ./*.test.js
