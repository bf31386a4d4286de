#!/bin/sh
# page.sh FILE HEADING prints the code blocks of a manual page's sections as one shell script. HEADING
# is a pattern for the start of their headings. A block that begins with "# /path" is saved there.
awk -v heading="^#+ $2" '
	!inBlock && /^##+ / { isWanted = $0 ~ heading }
	/^```/ {
		if (isFile) print "SAVED"
		inBlock = !inBlock; isShell = /^```sh/; isFile = 0; lines = 0
		next
	}
	!inBlock || !isWanted { next }
	!isShell && ++lines == 1 && /^# \// { isFile = 1; print "cat >" $2 " <<\"SAVED\"" }
	isShell || isFile { print; found = 1 }
	END { if (!found) print "echo no blocks under the heading >&2; false" }
' "$1"
