#!/bin/sh
# Makes clients from both OpenAPI documents with openapi-typescript and openapi-fetch,
# type-checks a program that uses them, and lets it call a real server.
# TypeScript stays at version 5 here, because openapi-typescript calls that compiler's API.
set -eu
cd "$(dirname "$0")"

# missing reports a missing requirement and exits. With HAREPOST_TEST_STRICT=true that is a failure.
missing() {
	echo "SKIPPED: $1, so no client was generated" >&2
	if [ "${HAREPOST_TEST_STRICT:-}" = true ]; then exit 1; fi
	exit 0
}

command -v npm >/dev/null 2>&1 || missing "there is no npm"
npm ci --no-audit --no-fund || missing "npm could not fetch its packages"
npx openapi-typescript ../../api/openapi.json -o schema.d.ts
npx openapi-typescript ../../api/internal/svix/openapi.json --default-non-nullable false -o svix.d.ts
npx tsc -p .
cd ../..
HAREPOST_GENERATED_CLIENT="$(pwd)/test/openapi-client/call.ts" \
	go test ./test/e2e -count=1 -v -run '^TestGeneratedClient$'
