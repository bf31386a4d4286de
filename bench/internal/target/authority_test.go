package target

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestSaveAuthorityOverwritesNoOtherFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "ca.pem")
	must.NoError(t, os.WriteFile(path, []byte("mine"), 0o644))
	err := SaveAuthority(path+".key", path)
	text, _ := os.ReadFile(path)
	if files, _ := os.ReadDir(dir); err == nil || string(text) != "mine" || len(files) != 1 {
		t.Errorf("SaveAuthority returned %v, and left %.20q in one of %v", err, text, files)
	}
}
