#!/bin/sh
# Builds the program as it is shipped: tools/build.sh FILE, relative to the repository.
# `make build`, the archives and the image all call it, so one commit and one Go version give the
# same bytes. GOOS and GOARCH select the platform, PGO=off builds faster, and VERSION and COMMIT
# are those of version.sh.
set -eu
cd "$(dirname "$0")/.."

file=${1:?usage: tools/build.sh FILE}
stamp=$(tools/version.sh)

# Without cgo, the Linux program is static, and one machine builds for every platform.
# docs/contributing/benchmarks.md has the price.
CGO_ENABLED=0 exec go build -trimpath -buildvcs=false -pgo="${PGO:-auto}" \
	-gcflags=all=-dwarf=false -ldflags="-s -w $stamp" -o "$file" ./cmd/harepost
