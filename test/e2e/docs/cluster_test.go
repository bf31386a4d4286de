package docs_test

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestFirstNodeOfTheManualFoundsNoClusterWithAnEmptyDisk(t *testing.T) {
	t.Parallel()
	harnesstest.Need(t, "bash")
	blocks := sectionBlocks(t, manual+"cluster.md", "Start three nodes")
	r := newReader(t)
	r.follow("cluster.md", blocks[:slices.IndexFunc(blocks, func(b block) bool { return b.lang == "text" })]) // until the cluster runs
	n1 := r.terminals[0]
	must.NoError(t, harness.SignalGroup(n1.cmd.Process, syscall.SIGKILL))
	<-n1.ended
	must.NoError(t, os.RemoveAll(filepath.Join(r.dir, "n1")))
	r.run("n1 with an empty disk", block{text: n1.text, exit: 11}) // the cluster rejects it
}
