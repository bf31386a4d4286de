package datadir

import "fmt"

// RestoringSuffix names the staging directory of a restore, next to or inside the data directory.
const RestoringSuffix = ".restoring"

// RestoreInterrupted reports whether dir contains an incomplete restore.
func RestoreInterrupted(dir string) bool {
	return Has(dir, replacing) || Has(dir, RestoringSuffix) && !(Has(dir, WAL) && Has(dir, State))
}

// IncompleteRestoreError returns the error for a directory with an incomplete restore.
func IncompleteRestoreError(dir string) error {
	command := "harepost restore"
	if WasReplaced(dir) {
		command += " --replace"
	}
	return fmt.Errorf("%s is incomplete because a restore was interrupted. Run it again: %s FILE %s", dir, command, dir)
}
