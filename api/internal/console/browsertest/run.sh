#!/bin/sh
# Runs the browser tests against the binary in HAREPOST_TEST_PROGRAM. Arguments go to
# `node --test`; file names are relative to this folder.
set -eu
cd "$(dirname "$0")"

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so the console and the portal were not tested in a browser" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null || missing "there is no npm"
CHROMIUM=${CHROMIUM:-$(command -v chromium || command -v google-chrome)} ||
	missing "chromium is not on PATH and CHROMIUM is not set"
export CHROMIUM

packages=../../../../out/browsertest
if ! cmp -s package-lock.json $packages/installed.json; then
	mkdir -p $packages
	cp package.json package-lock.json $packages
	(cd $packages && npm ci --include=dev --ignore-scripts --no-audit --no-fund) || missing "npm could not fetch its packages"
	cp package-lock.json $packages/installed.json
fi
exec node --test --test-concurrency=2 --test-reporter=spec "$@"
