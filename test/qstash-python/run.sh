#!/bin/sh
# Runs the tests of QStash's Python library, from the checkout in the first argument, against the
# binary in HAREPOST_TEST_PROGRAM. Further arguments go to pytest. `make qstash-python` builds the
# server first.
#
# The tests name a public host. So everything runs in a network namespace that has only loopback,
# and in a process namespace, which ends the server together with the tests.
set -eu

fail() {
	echo "$1" >&2
	exit 2
}

python=/usr/bin/python3 # the one for which Debian installs its packages
[ -f "$1/qstash/client.py" ] || fail "\"$1\" is no checkout of upstash/qstash-py: give its folder as SOURCE=path"
$python -c 'import pytest, pytest_asyncio, httpx, jwt, dotenv' ||
	fail "install python3-pytest python3-pytest-asyncio python3-httpx python3-jwt python3-dotenv"
[ "$(id -u)" = 0 ] || fail "the namespaces need root"

# Other variables could name a proxy or another server.
exec env -i PATH="$PATH" HAREPOST_TEST_PROGRAM="$HAREPOST_TEST_PROGRAM" PYTHONDONTWRITEBYTECODE=1 \
	unshare --net --pid --fork --kill-child --mount-proc \
	sh -c 'ip link set lo up && exec "$@"' sh $python "$(dirname "$0")/suite.py" "$@"
