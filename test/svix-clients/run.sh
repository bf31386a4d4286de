#!/bin/sh
# Installs Svix's client libraries and runs the tests of this folder. Arguments go to `go test`.
# `make svix-clients` builds the server first.
set -eu
cd "$(dirname "$0")"

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so Svix's client libraries were not tested" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null 2>&1 || missing "there is no npm"
(cd javascript && npm ci --no-audit --no-fund --ignore-scripts) || missing "npm could not fetch its packages"

# The sources of version 1.x have an import cycle that tsx cannot load. From this folder, the same
# test imports the published build instead.
cp javascript/node_modules/svix1/src/KitchenSink.test.ts javascript/node_modules/svix1/dist/

# The Python package has no tests in it, so they come from a checkout of the same version.
if [ -n "${SVIX_CHECKOUT:-}" ]; then
	SVIX_CHECKOUT=$(cd ../.. && cd "$SVIX_CHECKOUT" && pwd)
	venv=$(cd ../.. && pwd)/out/svix-python
	python3 -m venv "$venv"
	"$venv/bin/pip" install --quiet -r python/requirements.txt
	export SVIX_PYTEST="$venv/bin/pytest"
fi

go vet .
go test -count=1 -v "$@" .
