package kubernetes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// noDelay spares a test the wait for load balancers when it stops a pod.
const noDelay = "--set=shutdown.drainDelaySeconds=0"

// checkVariablesAreRead fails for a variable that serve would ignore.
func (n *namespace) checkVariablesAreRead(set object) {
	n.t.Helper()
	help := n.run("serve", "--help", "all")
	for _, e := range set.Spec.Template.Spec.Containers[0].Env {
		if strings.HasPrefix(e.Name, "HAREPOST_") && !regexp.MustCompile(`\$`+e.Name+`\b`).MatchString(help) {
			n.t.Errorf("serve does not read %s", e.Name)
		}
	}
}

func (n *namespace) createNodeCertificates() {
	n.run("cluster", "certs", "--out", n.secretDir("harepost-nodes"), "--node", "harepost-0", "--node", "harepost-1", "--node", "harepost-2")
	must.NoError(n.t, os.Remove(filepath.Join(n.secretDir("harepost-nodes"), "ca-key.pem")))
}

func createShop(t *testing.T, p pod) (apiKey string) {
	t.Helper()
	return find(t, p.call(t, "POST", "/v1/accounts", adminToken, `{"name":"shop"}`), `(hp_live_\w+)`)
}

// checkShopExists asks each pod for the account of createShop.
func checkShopExists(t *testing.T, pods []pod) {
	t.Helper()
	for _, p := range pods {
		find(t, p.call(t, "GET", "/v1/accounts", adminToken, ""), `("shop")`)
	}
}

func waitForVoters(t *testing.T, p pod, want int) {
	t.Helper()
	cmdtest.Eventually(t, strings.Repeat("+", want), func() string {
		return strings.Repeat("+", strings.Count(p.call(t, "GET", "/v1/cluster", adminToken, ""), `"voter":true`))
	})
}

func leaderOf(t *testing.T, pods []pod) pod {
	t.Helper()
	for _, p := range pods {
		if _, ready, _ := p.request("GET", "/readyz", "", ""); strings.Contains(ready, `"role":"leader"`) {
			return p
		}
	}
	t.Fatal("no pod is the leader")
	return pod{}
}

// find returns the group of expr's first match.
func find(t *testing.T, text, expr string) string {
	t.Helper()
	m := regexp.MustCompile(expr).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("nothing matches %s in %s", expr, text)
	}
	return m[1]
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	must.NoError(t, err)
	return text
}

func TestServerFindsDataOfReleasedManifest(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	old := n.apply(decode(t, readFile(t, "test/deploy/testdata/0.2.0/harepost.yaml"))["StatefulSet"])
	createShop(t, old[0])
	old[0].Kill()
	for _, objects := range []map[string]object{decode(t, readFile(t, "deploy/kubernetes/harepost.yaml")), render(t)} {
		n.checkVariablesAreRead(objects["StatefulSet"])
		pods := n.apply(objects["StatefulSet"])
		checkShopExists(t, pods)
		pods[0].Kill()
	}
}

func TestServerStartsWithTLSEncryptionAndOwnSettings(t *testing.T) {
	t.Parallel()
	set := render(t, "--values", chart+"/ci/server-values.yaml")["StatefulSet"]
	n := newNamespace(t)
	cert, key, _ := cmdtest.NewAuthority(t).Pair()
	n.setSecret("api-tls", "tls.crt", string(cert))
	n.setSecret("api-tls", "tls.key", string(key))
	n.setSecret("master-keys", "keys", n.run("encryption-key"))
	n.setSecret("tokens", "admin", adminToken)
	n.setSecret("tokens", "jwt-secret", "the-jwt-secret-of-this-test-0123456789")
	n.checkVariablesAreRead(set)
	p := n.apply(set)[0]
	find(t, p.url, `^(https)://`)
	createShop(t, p)
	find(t, p.call(t, "GET", "/v1/accounts", adminToken, ""), `("trusted":true)`)
	find(t, p.call(t, "GET", "/metrics", "", ""), `(harepost_deliveries_pending)`) // as the monitor asks
}

// growCluster follows kubernetes.md: it starts a cluster of one node on the first claim, and adds two.
func (n *namespace) growCluster() []pod {
	n.t.Helper()
	n.stop(n.apply(render(n.t, noDelay, "--set=cluster.enabled=true,cluster.nodes=1")["StatefulSet"]))
	pods := n.apply(render(n.t, "--set=cluster.enabled=true")["StatefulSet"])
	waitForVoters(n.t, pods[0], 3)
	return pods
}

func TestServerBecomesClusterWithItsData(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	pods := n.apply(render(t, noDelay)["StatefulSet"])
	createShop(t, pods[0])
	n.stop(pods)
	n.createNodeCertificates()
	checkShopExists(t, n.growCluster())
}

func TestThreeNodesFormClusterAndAreRestoredAsDocumented(t *testing.T) {
	t.Parallel()
	set := render(t, "--values", chart+"/ci/cluster-values.yaml")["StatefulSet"]
	n := newNamespace(t)
	n.createNodeCertificates()
	n.checkVariablesAreRead(set)
	pods := n.apply(set)
	waitForVoters(t, pods[0], 3)
	createShop(t, pods[2])
	checkShopExists(t, pods)

	backup := filepath.Join(t.TempDir(), "backup.tar")
	n.run("backup", backup, "--url", leaderOf(t, pods).url) // a follower's backup may still lack the shop
	pods[0].call(t, "POST", "/v1/accounts", adminToken, `{"name":"later"}`)
	for _, p := range pods {
		p.Kill()
	}
	var restore struct{ Spec podSpec }
	must.NoError(t, yaml.Unmarshal([]byte(find(t, string(readFile(t, "docs/kubernetes.md")), `(?s)<<'POD'\n(.*?)\nPOD\n`)), &restore))
	args := restore.Spec.Containers[0].Args
	args[len(args)-2], args[len(args)-1] = backup, n.mountedPath("restore", restore.Spec, args[len(args)-1])
	n.run(args...)
	must.NoError(t, os.RemoveAll(n.claimDir("data-harepost-1")))
	must.NoError(t, os.RemoveAll(n.claimDir("data-harepost-2")))
	pods = n.growCluster()
	checkShopExists(t, pods)
	if accounts := pods[1].call(t, "GET", "/v1/accounts", adminToken, ""); strings.Contains(accounts, "later") {
		t.Errorf("the cluster has its old data, not the backup's: %s", accounts)
	}
}
