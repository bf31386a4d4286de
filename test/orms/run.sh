#!/bin/sh
# Installs Prisma and runs the tests of this folder. Arguments go to `go test`.
# `make orms` builds the server first.
set -eu
cd "$(dirname "$0")/prisma"

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so Prisma and GORM were not tested" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null || missing "there is no npm"
if ! cmp -s package-lock.json node_modules/installed.json; then
	npm ci --include=dev --ignore-scripts --no-audit --no-fund || missing "npm could not fetch its packages"
	cp package-lock.json node_modules/installed.json
fi

# Without these, Prisma would look for updates, report its use, and advertise its skills for agents.
NO_UPDATE_NOTIFIER=1 PRISMA_DISABLE_TELEMETRY=1 PRISMA_SKILLS_CHECK=0 node_modules/.bin/prisma contract emit

cd ..
go test -count=1 -v "$@" .
