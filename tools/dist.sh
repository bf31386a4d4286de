#!/bin/sh
# Builds release archives and their SHA256SUMS: tools/dist.sh DIR, relative to the repository.
# Earlier archives in DIR are replaced. PLATFORMS selects the platforms; the other variables are
# those of build.sh.
set -eu
cd "$(dirname "$0")/.."

out=${1:?usage: tools/dist.sh DIR}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
umask 022

# Keeps macOS from archiving ._ files.
export COPYFILE_DISABLE=1

# build PLATFORM FILE
build() {
	GOOS=${1%/*} GOARCH=${1#*/} tools/build.sh "$2"
}

# A build for this machine supplies the version and the completion scripts.
host=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
echo "building for $host"
build "$host" "$work/host"
version=$(env -i "$work/host" version | cut -d ' ' -f 2)

for platform in ${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}; do
	name=harepost_${version}_${platform%/*}_${platform#*/}
	dir=$work/$name
	mkdir -p "$dir/completions"
	if [ "$platform" = "$host" ]; then
		cp "$work/host" "$dir/harepost"
	else
		echo "building for $platform"
		build "$platform" "$dir/harepost"
	fi
	for shell in bash zsh fish; do
		"$work/host" completion $shell >"$dir/completions/harepost.$shell"
	done
	cp README.md CHANGELOG.md LICENSE "$dir"
	tools/licenses.sh "$dir/harepost" >"$dir/THIRD-PARTY-LICENSES"
	cp internal/script/worker/globals/cldr/LICENSE "$dir/LICENSE-CLDR"
	if [ "${platform%/*}" = linux ]; then cp deploy/systemd/harepost.service deploy/systemd/harepost.socket "$dir"; fi
	# When root unpacks the archive, the files must not belong to the builder's user id.
	tar -czf "$dir.tar.gz" --owner=0 --group=0 --numeric-owner -C "$work" "$name"
done

mkdir -p "$out"
cd "$out"
rm -f harepost_*.tar.gz
mv "$work"/*.tar.gz .
if command -v sha256sum >/dev/null; then
	sha256sum harepost_*.tar.gz
else
	shasum -a 256 harepost_*.tar.gz
fi >SHA256SUMS
cat SHA256SUMS
