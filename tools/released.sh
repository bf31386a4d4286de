#!/usr/bin/env bash
# Builds the last release, for tests that compare this work tree with it:
# tools/released.sh [COMMIT]. Its source is then in out/released/source, and the
# program is out/released/harepost. Both are reused while the commit is the same.
# The exit status is 3 if the commit is unavailable, as in a shallow clone.
set -euo pipefail
cd "$(dirname "$0")/.."

commit=${1:-979b2cd}
dir=out/released
if [ "$(cat "$dir/commit" 2>/dev/null)" = "$commit" ]; then exit 0; fi

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
	if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = true ]; then
		git fetch --quiet --unshallow || true
	fi
	if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
		echo "released.sh: commit $commit is not in this clone: clone the repository with its whole history" >&2
		exit 3
	fi
fi

# Build in a temporary directory and rename it, so that concurrent runs do not interfere.
# The first to finish wins.
mkdir -p out
new=$(mktemp -d out/released.XXXXXX)
trap 'rm -rf "$new"' EXIT
# A clone, not an archive: the program takes its version from the commit, which
# tells the two programs apart in a cluster.
git clone --quiet --shared --no-checkout . "$new/source"
git -C "$new/source" checkout --quiet --detach "$commit"
# The name of the profile depends on the commit.
(cd "$new/source" && go build -trimpath -buildvcs=true -pgo="$(echo cmd/harepost/*.pgo)" -o ../harepost ./cmd/harepost)
echo "$commit" >"$new/commit"
if [ "$(cat "$dir/commit" 2>/dev/null)" != "$commit" ]; then
	rm -rf "$dir"
	mv "$new" "$dir"
fi
