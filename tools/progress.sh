#!/bin/sh
# Runs a slow command and prints the elapsed time every 15 seconds: tools/progress.sh go build
# The command runs in the foreground, so that Ctrl-C reaches it.
(
	seconds=0
	while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
		seconds=$((seconds + 1))
		if [ $((seconds % 15)) = 0 ]; then echo "  still working, $seconds s" >&2; fi
	done
) &
trap 'kill $! 2>/dev/null' EXIT
"$@"
