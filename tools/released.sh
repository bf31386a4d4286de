#!/usr/bin/env bash
# Builds a release from the repository's history, and prints the path of the result:
#
#	tools/released.sh [RELEASE]           the program without PGO, for tests
#	tools/released.sh --pgo [RELEASE]     the program as `make build` builds it, for benchmarks
#	tools/released.sh --source [RELEASE]  only the source
#
# RELEASE is a version in tools/releases.txt, by default the last, or a commit.
# Results are kept in out/released/RELEASE. The exit status is 3 if the commit is unavailable, as
# in a shallow clone.
set -euo pipefail
cd "$(dirname "$0")/.."

result=harepost
case ${1:-} in
--pgo) result=harepost-pgo && shift ;;
--source) result=source && shift ;;
-*) echo "usage: tools/released.sh [--pgo | --source] [RELEASE]" >&2 && exit 2 ;;
esac

release=$(awk -v want="${1:-}" '/^[0-9]/ && (want == "" || $1 == want) { found = $1 " " $2 } END { print found }' tools/releases.txt)
if [ -n "$release" ]; then
	read -r name commit <<<"$release"
elif commit=$(git rev-parse --verify --quiet --short "$1^{commit}"); then
	name=$commit
else
	echo "released.sh: $1 is neither a release nor a commit of this clone" >&2
	exit 2
fi
dir=$PWD/out/released/$name
if [ -e "$dir/$result" ]; then
	echo "$dir/$result"
	exit 0
fi

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
	if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = true ]; then
		git fetch --quiet --unshallow || true
	fi
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "released.sh: commit $commit is not in this clone: clone the repository with its whole history" >&2
		exit 3
	fi
fi

# Each result is made in a temporary directory and renamed, so that concurrent runs do not interfere.
# Its name begins with a dot, because `go list ./...` would otherwise see a half-made checkout.
mkdir -p "$dir"
new=$(mktemp -d "$dir/.new.XXXXXX")
trap 'rm -rf "$new"' EXIT

if ! [ -d "$dir/source" ]; then
	# A clone, not an archive: the program takes its version from the commit, which
	# tells the two programs apart in a cluster.
	git clone --quiet --shared --no-checkout . "$new/source"
	git -C "$new/source" checkout --quiet --detach "$commit"
	mv "$new/source" "$dir/" 2>/dev/null || [ -d "$dir/source" ] # another run may have been first
fi

if [ "$result" != source ]; then
	cd "$dir/source"
	# With these flags and without PGO, unchanged packages come from the work tree's build cache.
	pgo=off
	if [ "$result" = harepost-pgo ]; then pgo=$(echo cmd/harepost/*.pgo); fi # its name depends on the commit
	CGO_ENABLED=0 go build -trimpath -buildvcs=true -pgo="$pgo" -gcflags=all=-dwarf=false -ldflags=-w -o "$new/$result" ./cmd/harepost
	mv "$new/$result" "$dir/"
fi
echo "$dir/$result"
