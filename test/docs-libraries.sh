#!/bin/sh
# Runs the manual's pages whose examples need a library, against the binary in HAREPOST_TEST_PROGRAM.
# Node's libraries are the ones that other tests have pinned. Python's examples run only with
# DOCS_PYTHONPATH, which lists the sources of theirs. Arguments go to `go test`.
set -eu
cd "$(dirname "$0")/.."

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so the manual's examples with libraries did not run" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

# link makes the package $2 of the folder test/$1 available to the examples as $3.
link() {
	from="$PWD/test/$1"
	if ! cmp -s "$from/package-lock.json" "$from/node_modules/installed.json"; then
		(cd "$from" && npm ci --include=dev --ignore-scripts --no-audit --no-fund) || missing "npm could not fetch its packages"
		cp "$from/package-lock.json" "$from/node_modules/installed.json"
	fi
	ln -s "$from/node_modules/$2" "$DOCS_NODE_MODULES/$3"
}

command -v npm >/dev/null || missing "there is no npm"
DOCS_NODE_MODULES=$(mktemp -d)
export DOCS_NODE_MODULES
trap 'rm -r "$DOCS_NODE_MODULES"' EXIT
link svix-clients/javascript svix2 svix
link qstash-client @upstash @upstash
link orms/prisma pg pg

pages=$(cd docs && grep -l '^```sh.* library=' -- *.md | paste -sd '|' -)
go test -count=1 -run "TestCommands/^($pages)\$" "$@" ./test/e2e/docs
