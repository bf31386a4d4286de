#!/bin/sh
# Renews the time zone rules in the program, and refuses older ones:
#
#	tools/zones.sh                       IANA's latest release; needs curl, make and a C compiler
#	tools/zones.sh 2026f                 that release
#	tools/zones.sh /usr/share/zoneinfo   a folder of compiled zones, as from a package tzdata
#
# The same release or folder gives the same file. IANA_URL names a mirror.
set -eu
from=${1:-latest}
if [ -d "$from" ]; then from=$(cd "$from" && pwd); fi
cd "$(dirname "$0")/.."

if [ ! -d "$from" ]; then
	case $from in
	latest) prefix='' suffix=-latest ;;
	[0-9][0-9][0-9][0-9][a-z]*) prefix=releases/ suffix=$from ;;
	*)
		echo "zones.sh: \"$from\" is neither a folder nor a release such as 2026f" >&2
		exit 1
		;;
	esac
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	trap 'exit 1' INT TERM
	for part in tzcode tzdata; do
		curl -fsSL -o "$work/$part.tar.gz" "${IANA_URL:-https://www.iana.org/time-zones/repository}/$prefix$part$suffix.tar.gz"
		tar -xzf "$work/$part.tar.gz" -C "$work"
	done
	# The release's own zic compiles it. As in Debian and Go, each country's zones keep their history.
	from=$work/zoneinfo
	MAKEFLAGS='' make -s -C "$work" TZDIR="$from" ZFLAGS='-b fat' PACKRATDATA=backzone PACKRATLIST=zone.tab posix_only
	cp "$work/tzdata.zi" "$from"
fi
go run ./internal/timezone/renew internal/timezone/zoneinfo.zip "$from"
