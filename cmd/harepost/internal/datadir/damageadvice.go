package datadir

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/internal/phrase"
)

// NameDamagedFile replaces an error that a damaged state file caused by one that names the file.
func NameDamagedFile(err error) error {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return fmt.Errorf("state: corruption in %s: %w", info.Path, info.Details)
	}
	return err
}

// DamageAdvice returns the ways to recover from damage in a data directory, and what each loses.
// onlyLog means that the state is not known to be damaged, so that salvage can help.
func DamageAdvice(dir string, onlyLog bool) string {
	advice := "Keep the directory, and check the disk and the kernel's log. To recover:\n"
	if Has(dir, Cluster) {
		advice += "- While a majority of the nodes runs: `harepost cluster remove` this node, and start it with --join and an empty directory. " +
			"Nothing is lost, and the steps below are not needed.\n"
	}
	if onlyLog {
		advice += fmt.Sprintf("- `harepost salvage %s NEW_DIR` saves everything but the damaged log entries, and lists those.\n", phrase.Word(dir))
	}
	return advice + "- `harepost restore BACKUP NEW_DIR` returns to a backup. Sends and changes since the backup are lost, " +
		"and deliveries that were pending in it are sent again.\nThen start the server with --data-dir NEW_DIR."
}
