package offline

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/jsonerror"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/textfile"
	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/transport"
)

// nodeDirFlags holds the flags of commands that work on a stopped node's directory.
type nodeDirFlags struct {
	DataDir string `name:"data-dir" env:"HAREPOST_DATA_DIR" required:"" placeholder:"DIR" help:"The node's data directory. The server must be stopped."`
	JSON    bool   `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// lock locks the directory, so that no server can open it.
func (d *nodeDirFlags) lock() (*osfile.DirLock, error) {
	if datadir.RestoreInterrupted(d.DataDir) {
		return nil, datadir.IncompleteRestoreError(d.DataDir)
	}
	f, err := datadir.Lock(d.DataDir)
	if datadir.IsLocked(err) {
		return nil, fmt.Errorf("a server has %s open: stop it first (%w)", d.DataDir, err)
	}
	return f, err
}

// ClusterDetachCmd implements "harepost cluster detach".
type ClusterDetachCmd struct {
	nodeDirFlags `embed:""`
	Force        bool `name:"force" help:"Detach even if the cluster has other members. They must never start again, or pending deliveries are sent twice."`
}

// Help returns the text that kong shows below the usage line.
func (c *ClusterDetachCmd) Help() string {
	return `Remove the other nodes first with "harepost cluster remove". All data is kept. Afterwards, start the server without any cluster flag or variable, including HAREPOST_JOIN_TOKEN.`
}

// A DetachReport is the output of detach --json.
type DetachReport struct {
	DataDir  string `json:"data_dir"`
	Detached bool   `json:"detached"`
}

// Run removes the cluster metadata from the directory.
func (c *ClusterDetachCmd) Run(sh *terminal.Shell) (err error) {
	lock, err := c.lock()
	if err != nil {
		return fmt.Errorf("cluster detach: %w", err)
	}
	defer func() { err = errors.Join(err, datadir.KeepOwner(c.DataDir), lock.Close()) }()
	if err := raftstore.Detach(osfile.FS, c.DataDir, datadir.WAL, datadir.State, c.Force); err != nil {
		return fmt.Errorf("cluster detach: %w", err)
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, DetachReport{c.DataDir, true})
	}
	_, err = fmt.Fprintf(sh.Out, "%s now belongs to a standalone server: start it without --node-id, --join-token and the other cluster flags and variables\n", c.DataDir)
	return err
}

// maxPeersBytes limits the size of the --peers file.
const maxPeersBytes = 1 << 20

// ClusterRecoverCmd implements "harepost cluster recover".
type ClusterRecoverCmd struct {
	nodeDirFlags      `embed:""`
	NodeID            string `name:"node-id" env:"HAREPOST_NODE_ID" required:"" placeholder:"ID" help:"Id of the node that owns the directory."`
	Peers             string `name:"peers" placeholder:"FILE" help:"JSON file that lists the new members: [{\"id\": \"n1\", \"address\": \"10.0.0.1:7400\"}, ...]. Default: this node alone."`
	EncryptionKeyFile string `name:"encryption-key-file" env:"HAREPOST_ENCRYPTION_KEY_FILE" placeholder:"FILE" help:"The server's master key file, if the data is encrypted."`
}

// Help returns the text that kong shows below the usage line.
func (c *ClusterRecoverCmd) Help() string {
	return `Use this only if a majority of the nodes is permanently lost: entries that this node has not received are lost too. Copy the data directory first.

If several nodes survive, run the command on each with the same --peers FILE; the most up-to-date node becomes the leader. The cluster gets a new id, so other nodes of the old cluster must rejoin with an empty directory. If the command is interrupted, run it again.`
}

// A RecoverReport is the output of recover --json.
type RecoverReport struct {
	DataDir  string             `json:"data_dir"`
	Old      string             `json:"old_cluster"`
	New      string             `json:"new_cluster"`
	Members  []raftstore.Server `json:"members"`
	Index    uint64             `json:"index"`
	Unproven uint64             `json:"unproven_entries"`
	Missing  uint64             `json:"entries_missing"`
	Lost     uint64             `json:"entries_known_lost"`
}

// Run recovers the directory.
func (c *ClusterRecoverCmd) Run(sh *terminal.Shell) error {
	o, err := c.options()
	if err != nil {
		return err
	}
	r, err := c.recover(sh, o)
	if err != nil {
		return fmt.Errorf("cluster recover: %w", err)
	}
	lost := uint64(0)
	if r.Known > r.Index {
		lost = r.Known - r.Index
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, RecoverReport{c.DataDir, r.OldCluster, r.NewCluster, r.Servers, r.Index, r.Unproven, r.Missing, lost})
	}
	p := terminal.PainterFor(sh.Out)
	fmt.Fprintf(sh.Out, "%s  cluster %s, recovered from %s as of log index %d\n", p.Bold(c.DataDir), r.NewCluster, r.OldCluster, r.Index)
	for _, s := range r.Servers {
		fmt.Fprintf(sh.Out, "  member %s at %s\n", s.ID, s.Address)
	}
	fmt.Fprintf(sh.Out, "the last %d entries may not have been acknowledged; they are now committed\n", r.Unproven)
	if r.Missing > 0 {
		fmt.Fprintf(sh.Out, "%s: this node had received a snapshot but not %d of its log entries; sends in those entries that were not yet attempted are missing\n", p.Red("lost"), r.Missing)
	}
	if lost > 0 {
		fmt.Fprintf(sh.Out, "%s: at least %d acknowledged entries are missing\n", p.Red("lost"), lost)
	} else if r.Missing == 0 {
		fmt.Fprintln(sh.Out, "no loss was detected, but any entries that only the lost nodes had received are gone")
	}
	_, err = fmt.Fprintln(sh.Out, "start the node as before, without --bootstrap-expect; add nodes with empty directories and --join")
	return err
}

func (c *ClusterRecoverCmd) options() (o raftstore.RecoverOptions, err error) {
	o = raftstore.RecoverOptions{FS: osfile.FS, Dir: c.DataDir, NodeID: c.NodeID}
	if c.Peers != "" {
		text, err := textfile.Read(c.Peers, maxPeersBytes)
		if err != nil {
			return o, exit.Usagef("--peers: %w", err)
		}
		if err := jsonerror.Unmarshal(text, &o.Peers); err != nil {
			return o, exit.Usagef("--peers: %s: %w", c.Peers, err)
		}
		if len(o.Peers) == 0 {
			return o, exit.Usagef("--peers: %s names no node", c.Peers)
		}
	}
	if c.EncryptionKeyFile != "" {
		if o.Engine.Keyring, err = seal.OpenKeyring(c.EncryptionKeyFile); err != nil {
			return o, exit.Usagef("--encryption-key-file: %w", err)
		}
	}
	return o, nil
}

// recover locks the directory and replays it into an engine that makes no deliveries.
func (c *ClusterRecoverCmd) recover(sh *terminal.Shell, o raftstore.RecoverOptions) (r raftstore.Recovered, err error) {
	lock, err := c.lock()
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, datadir.KeepOwner(c.DataDir), lock.Close()) }()
	o.Logger = slog.New(slog.NewTextHandler(sh.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	unused, err := transport.New(transport.Options{Logger: o.Logger})
	if err != nil {
		return r, err
	}
	defer unused.Close()
	o.Engine = engine.Options{Transport: unused, Keyring: o.Engine.Keyring, Logger: o.Logger}
	return raftstore.RecoverQuorum(sh.Ctx, o)
}
