#!/usr/bin/env bash
# The steps of .github/workflows/release.yml, for a clean checkout of the tag:
#
#	tools/release.sh notes TAG   prints the version's section of the changelog
#	tools/release.sh build TAG   puts archives, images, chart and SHA256SUMS into out/dist
#	tools/release.sh push TAG    pushes the image to IMAGE, and the chart beside it into charts
#
# IMAGE is a repository with its registry, such as registry.example.com/team/harepost. It also becomes
# the chart's default. push logs in with REGISTRY_USER and REGISTRY_TOKEN. It needs buildah and helm.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
	echo "release.sh: $*" >&2
	exit 1
}

[ $# -eq 2 ] || fail "usage: tools/release.sh notes|build|push TAG"
step=$1 tag=$2 version=${2#v} out=out/dist chart=deploy/helm/harepost
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# names FILE PATTERN fails unless the pattern's first match has the tag's version in its group.
names() {
	local found
	found=$(sed -nE "s/$2/\\1/p" "$1" | sed -n 1p)
	[ "v$found" = "$tag" ] || fail "the tag is $tag, but $1 has version $found: tag v$found, or change that file"
}
names CHANGELOG.md '^## ([^ ]+).*'
names cmd/harepost/internal/version/version.go '^const number = "(.*)"'
names $chart/Chart.yaml '^version: (.*)'
names $chart/Chart.yaml '^appVersion: "(.*)"'
if [ -n "${IMAGE:-}" ] && ! [[ $IMAGE =~ ^[a-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)+$ ]]; then
	fail "IMAGE is \"$IMAGE\": write REGISTRY/PATH in lower case, without a scheme or a tag"
fi

# notes makes the links absolute, because a release's page is not in the repository's root.
notes() {
	awk '/^## / { sections++; next } sections == 1' CHANGELOG.md |
		sed -E "s|\]\(([^):]+)\)|](https://github.com/${GITHUB_REPOSITORY:-harepost/harepost}/blob/$tag/\\1)|g"
}

# build_image ARCH adds an image to the list harepost-TAG, and saves it for `docker load`.
# Docker's format keeps the health check, which OCI's lacks.
build_image() {
	local archive=harepost_${version}_linux_$1 go_version
	go_version=$(go env GOVERSION)
	buildah build --format docker --platform "linux/$1" --build-arg "GO_VERSION=${go_version#go}" \
		--file deploy/Dockerfile --iidfile "$work/id" --output "type=local,dest=$work/$1" .
	tar -xzOf "$out/$archive.tar.gz" "$archive/harepost" | cmp - "$work/$1/harepost" ||
		fail "the image for $1 and $archive.tar.gz have different programs: compare their \`harepost version\`"
	buildah tag "$(<"$work/id")" "harepost-$tag:$1"
	buildah manifest add "harepost-$tag" "containers-storage:localhost/harepost-$tag:$1"
	buildah push --quiet "harepost-$tag:$1" "docker-archive:$work/$1.tar:${IMAGE:-harepost}:$version"
	gzip <"$work/$1.tar" >"$out/harepost_${version}_image_$1.tar.gz"
}

build() {
	[[ $(tools/version.sh) == *"linkedVersion=$tag "* ]] || fail "this is not a clean checkout of $tag: see git status and git tag --points-at"
	rm -rf $out
	tools/dist.sh $out

	buildah manifest rm "harepost-$tag" >/dev/null 2>&1 || true # an earlier run's
	buildah manifest create "harepost-$tag"
	build_image amd64
	build_image arm64

	cp -R $chart "$work/chart"
	sed -E "s|^(  repository:) harepost\$|\\1 ${IMAGE:-harepost}|" $chart/values.yaml >"$work/chart/values.yaml"
	helm package "$work/chart" --destination $out

	(cd $out && sha256sum harepost* | tee SHA256SUMS)
}

push() {
	local registry=${IMAGE:?set it to the repository of the image}
	registry=${registry%%/*}
	buildah login --username "$REGISTRY_USER" --password-stdin "$registry" <<<"$REGISTRY_TOKEN"
	helm registry login --username "$REGISTRY_USER" --password-stdin "$registry" <<<"$REGISTRY_TOKEN"
	buildah manifest push --all --format v2s2 "harepost-$tag" "docker://$IMAGE:$version"
	helm push "$out/harepost-$version.tgz" "oci://${IMAGE%/*}/charts"
}

case $step in
notes | build | push) "$step" ;;
*) fail "there is no step \"$step\": use notes, build or push" ;;
esac
