#!/bin/sh
# Prints the licenses and notices of all that a program contains: tools/licenses.sh PROGRAM, relative to
# the repository. It reads the modules from the program, and their texts from Go's module cache. It
# fails if a module has none.
set -eu
cd "$(dirname "$0")/.."

program=${1:?usage: tools/licenses.sh PROGRAM}

# show TITLE FILE
show() {
	printf '\n======== %s\n\n' "$1"
	cat "$2"
}

cat <<'TEXT'
Harepost contains the following software of others, without changes. The source of a Go module,
including those under the Mozilla Public License, is available with: go mod download MODULE@VERSION
TEXT

# Debian's Go keeps its license outside GOROOT. x/sys has the same text.
go_license=$(go env GOROOT)/LICENSE
[ -f "$go_license" ] || go_license=$(go list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE
show "Go's runtime and standard library" "$go_license"
show "Unicode's CLDR" internal/script/worker/globals/cldr/LICENSE

built=$(go version -m "$program")
# shellcheck disable=SC2046 # one argument for each module
modules=$(go list -m -f '{{.Path}}@{{.Version}} {{.Dir}}' $(echo "$built" | awk '$1 == "dep" { print $2 }'))
echo "$modules" | while read -r module dir; do
	# Some modules have copied code in folders of its own, and QuickJS is such a part of modernc.org/libquickjs.
	files=$(cd "${dir:?$module is not downloaded}" && find . -name testdata -prune -o -type f ! -name '*.go' \
		\( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \) -print | LC_ALL=C sort)
	echo "${files:?$module has no license file}" | while read -r file; do
		show "$module: ${file#./}" "$dir/$file"
	done
done
