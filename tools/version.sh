#!/bin/sh
# Prints the linker flags that put version and commit into the program:
#
#	go build -ldflags="$(tools/version.sh)" ./cmd/harepost
#
# The variables VERSION and COMMIT set them. Without COMMIT, git is asked.
set -eu
cd "$(dirname "$0")/.."

version=${VERSION:-} commit=${COMMIT:-} time= modified=
if [ -z "$commit" ] && [ -e .git ] && commit=$(git rev-parse --verify --quiet HEAD 2>/dev/null); then
	time=$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y-%m-%dT%H:%M:%SZ)
	if [ -n "$(git status --porcelain)" ]; then
		modified=true
	elif [ -z "$version" ]; then
		version=$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null || true)
	fi
fi

case $version$commit in
*[!0-9A-Za-z.+_-]*)
	echo "version.sh: VERSION \"$version\" and COMMIT \"$commit\" may contain only letters, digits and .+_-" >&2
	exit 1
	;;
esac
package=github.com/harepost/harepost/cmd/harepost/internal/version
echo "-X $package.linkedVersion=$version -X $package.linkedCommit=$commit -X $package.linkedTime=$time -X $package.linkedModified=$modified"
