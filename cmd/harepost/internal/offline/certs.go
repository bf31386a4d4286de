package offline

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/raftstore"
)

// ClusterCertsCmd implements "harepost cluster certs".
type ClusterCertsCmd struct {
	Out     string        `required:"" placeholder:"DIR" help:"Output directory. If it already contains a CA, that CA signs the certificates."`
	Nodes   []string      `name:"node" required:"" placeholder:"ID" help:"Node id, as in serve --node-id. Repeat for each node."`
	Hosts   []string      `name:"host" placeholder:"HOST" help:"Additional host name or IP address for the certificates. Optional: nodes authenticate each other by id."`
	Valid   time.Duration `default:"8760h" help:"How long the nodes' certificates are valid."`
	CAValid time.Duration `name:"ca-valid" default:"87600h" help:"How long a new CA is valid."`
	Force   bool          `help:"Replace existing node certificates. The CA is never replaced."`
}

// Help returns the text that kong shows below the usage line.
func (c *ClusterCertsCmd) Help() string {
	return `Each node needs its own certificate and key, and the CA's certificate:

    harepost cluster certs --out certs --node n1 --node n2 --node n3
    harepost serve --node-id n1 --cluster-cert n1.pem --cluster-key n1-key.pem --cluster-ca ca.pem ...

Do not copy ca-key.pem to the nodes: anyone who has it can impersonate any node. Keep it to add nodes and renew certificates. To do either, run this command again with the same directory (and --force to renew), and copy the new files to the node. A running server reloads them automatically.`
}

// Run writes the certificates.
func (c *ClusterCertsCmd) Run(sh *terminal.Shell) error {
	if c.Valid <= 0 || c.CAValid <= 0 {
		return exit.Usagef("--valid and --ca-valid must be above 0")
	}
	for _, id := range c.Nodes {
		if err := raftstore.ValidNodeID(id); err != nil {
			return exit.Usagef("--node: %w", err)
		}
	}
	made, err := raftstore.MakeCerts(raftstore.CertOptions{
		Dir:     c.Out,
		Nodes:   c.Nodes,
		Hosts:   c.Hosts,
		Valid:   c.Valid,
		CAValid: c.CAValid,
		Force:   c.Force,
		Now:     time.Now(),
	})
	caKey := ""
	for _, m := range made {
		what := "node " + m.NodeID
		if m.NodeID == "" {
			what, caKey = "CA", m.Key
		}
		fmt.Fprintf(sh.Out, "%s: %s and %s, valid until %s\n", what, m.Cert, m.Key, m.NotAfter.UTC().Format(time.DateOnly))
	}
	if caKey != "" {
		fmt.Fprintf(sh.Err, "Keep %s away from the nodes: anyone who has it can impersonate any node.\n", caKey)
	}
	return err
}
