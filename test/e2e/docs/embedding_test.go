package docs_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The example is built in this module, where the engine is in the build cache.
func TestEmbeddingExampleDelivers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "example")
	if err := os.WriteFile(source, []byte(readBlocks(t, manual+"embedding.md")[0].text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, source).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var logs strings.Builder
	cmd := exec.CommandContext(ctx, program)
	cmd.Dir, cmd.Stderr = dir, &logs
	if out, err := cmd.Output(); err != nil || string(out) != "delivered\n" {
		t.Errorf("the example printed %q, %v\n%s", out, err, &logs)
	}
}
