package kubernetes

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A controlPlane is etcd, the API server, and the controllers of StatefulSets and disruption
// budgets, on loopback. It has no scheduler and no kubelet.
type controlPlane struct {
	address, kubeconfig string
	ca                  []byte
	client              *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	harnesstest.Need(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm")
	start := func(args ...string) {
		p, err := harness.Start(harness.Command{Args: args})
		must.NoError(t, err)
		t.Cleanup(func() {
			if !p.Running() {
				t.Errorf("%s: %s\n%s", p.Name, p.State(), p.Stderr.String())
			}
			p.Kill()
		})
	}
	authority := cmdtest.NewAuthority(t)
	cert, key := authority.PairFor(authority.Valid("127.0.0.1"))
	certFile, keyFile := cmdtest.TempFile(t, string(cert)), cmdtest.TempFile(t, string(key))
	c := &controlPlane{address: harnesstest.Address(t), ca: authority.PEM, client: &http.Client{
		Timeout: cmdtest.Timeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority.Pool()}},
	}}
	t.Cleanup(c.client.CloseIdleConnections)
	c.kubeconfig = cmdtest.TempFile(t, fmt.Sprintf(`
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %q}}]
users: [{name: test, user: {token: %s}}]
`, c.address, cmdtest.TempFile(t, string(c.ca)), adminToken))

	etcd, peer := "http://"+harnesstest.Address(t), "http://"+harnesstest.Address(t)
	start("etcd", "--data-dir", t.TempDir(), "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer,
		"--unsafe-no-fsync") // the API server's start makes many writes, which would wait for a busy disk
	host, port, err := net.SplitHostPort(c.address)
	must.NoError(t, err)
	start("kube-apiserver", "--etcd-servers", etcd, "--bind-address", host, "--advertise-address", host, "--secure-port", port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24", "--disable-admission-plugins=ServiceAccount",
		"--tls-cert-file", certFile, "--tls-private-key-file", keyFile, "--authorization-mode=RBAC",
		"--token-auth-file", cmdtest.TempFile(t, adminToken+",admin,admin,system:masters\n"),
		"--service-account-issuer=test", "--service-account-key-file", certFile, "--service-account-signing-key-file", keyFile)
	cmdtest.Eventually(t, "readyz check passed", func() string {
		text, err := c.request("GET", "/readyz?verbose", "")
		return fmt.Sprint(string(text), err)
	})
	start("kube-controller-manager", "--kubeconfig", c.kubeconfig, "--controllers=statefulset,disruption",
		"--leader-elect=false", "--secure-port=0", "--kube-api-qps=1000", "--kube-api-burst=1000")
	return c
}

// request calls the API as its administrator. A refusal is an error.
func (c *controlPlane) request(method, path, body string) ([]byte, error) {
	req, err := http.NewRequest(method, "https://"+c.address+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	req.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return text, err
}

// An installation is a namespace of a control plane with the StatefulSet harepost.
type installation struct {
	t         *testing.T
	plane     *controlPlane
	namespace string
	home      string // for the caches of helm and kubectl
}

func (c *controlPlane) newInstallation(t *testing.T) *installation {
	in := &installation{t: t, plane: c, namespace: strings.NewReplacer("_", "-", ".", "").Replace(strings.ToLower(filepath.Base(t.Name()))), home: t.TempDir()}
	in.call("POST", "/api/v1/namespaces", fmt.Sprintf(`{"metadata":{"name":%q}}`, in.namespace), nil)
	return in
}

// call makes a request that must succeed. NS in path stands for the namespace.
func (in *installation) call(method, path, body string, result any) {
	in.t.Helper()
	text, err := in.plane.request(method, strings.Replace(path, "NS", "namespaces/"+in.namespace, 1), body)
	must.NoError(in.t, err)
	if result != nil {
		must.NoError(in.t, json.Unmarshal(text, result))
	}
}

// try runs helm or kubectl in the namespace.
func (in *installation) try(program string, args ...string) error {
	cmd := exec.CommandContext(cmdtest.Context(in.t), program, append(args, "--namespace", in.namespace)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + in.home, "KUBECONFIG=" + in.plane.kubeconfig}
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, args, err, bytes.TrimSpace(text))
	}
	return nil
}

// run runs helm or kubectl, and waits until the controller has acted on the change.
func (in *installation) run(program string, args ...string) {
	in.t.Helper()
	must.NoError(in.t, in.try(program, args...))
	cmdtest.Eventually(in.t, "true", func() string {
		set := in.statefulSet()
		return fmt.Sprint(set.Status.ObservedGeneration == set.Metadata.Generation)
	})
}

func (in *installation) statefulSet() (set struct {
	Metadata struct{ Generation int }
	Status   struct {
		ObservedGeneration int
		CurrentRevision    string
		UpdateRevision     string
	}
}) {
	in.t.Helper()
	in.call("GET", "/apis/apps/v1/NS/statefulsets/harepost", "", &set)
	return set
}

// pods describes the pods in their order: each is old, new or stopping.
func (in *installation) pods() string {
	in.t.Helper()
	revision := in.statefulSet().Status.UpdateRevision
	var list struct {
		Items []struct {
			Metadata struct {
				DeletionTimestamp string
				Labels            map[string]string
			}
		}
	}
	in.call("GET", "/api/v1/NS/pods", "", &list)
	var states []string
	for _, p := range list.Items {
		switch {
		case p.Metadata.DeletionTimestamp != "":
			states = append(states, "stopping")
		case p.Metadata.Labels["controller-revision-hash"] == revision:
			states = append(states, "new")
		default:
			states = append(states, "old")
		}
	}
	return fmt.Sprint(states)
}

func (in *installation) waitForPods(want string) {
	in.t.Helper()
	cmdtest.Eventually(in.t, "["+want+"]", in.pods)
}

// The states that a kubelet reports. A ready pod has been so for longer than minReadySeconds.
const (
	ready    = `"conditions":[{"type":"Ready","status":"True","lastTransitionTime":"2020-01-01T00:00:00Z"}],"containerStatuses":[{"name":"harepost","state":{"running":{}}}]`
	unready  = `"conditions":[{"type":"Ready","status":"False"}],"containerStatuses":[{"name":"harepost","state":{"running":{}}}]`
	crashing = `"conditions":[{"type":"Ready","status":"False"}],"containerStatuses":[{"name":"harepost","state":{"waiting":{"reason":"CrashLoopBackOff"}}}]`
)

func podPath(ordinal int) string { return fmt.Sprint("/api/v1/NS/pods/harepost-", ordinal) }

// report sets the state of pods.
func (in *installation) report(state string, ordinals ...int) {
	in.t.Helper()
	for _, i := range ordinals {
		in.call("PATCH", podPath(i)+"/status", `{"status":{"phase":"Running",`+state+`}}`, nil)
	}
}

// start binds pods to a machine, after which a deletion waits for their end, and sets their state.
func (in *installation) start(state string, ordinals ...int) {
	in.t.Helper()
	for _, i := range ordinals {
		in.call("POST", podPath(i)+"/binding", fmt.Sprintf(`{"metadata":{"name":"harepost-%d"},"target":{"name":"machine"}}`, i), nil)
	}
	in.report(state, ordinals...)
}

// end removes pods, as the kubelet does when their containers have exited.
func (in *installation) end(ordinals ...int) {
	in.t.Helper()
	for _, i := range ordinals {
		in.call("DELETE", podPath(i), `{"gracePeriodSeconds":0}`, nil)
	}
}

// startUpdater runs the container of the installed Deployment, with the rights of its service
// account. The result returns the status and text of its readiness probe.
func (in *installation) startUpdater() (probe func() string) {
	in.t.Helper()
	var deployment struct {
		Spec struct {
			Template struct {
				Spec struct {
					ServiceAccountName string
					Containers         []struct {
						Args           []string
						ReadinessProbe struct{ HTTPGet struct{ Path string } }
					}
				}
			}
		}
	}
	in.call("GET", "/apis/apps/v1/NS/deployments/harepost-updater", "", &deployment)
	spec := deployment.Spec.Template.Spec
	var token struct{ Status struct{ Token string } }
	in.call("POST", "/api/v1/NS/serviceaccounts/"+spec.ServiceAccountName+"/token", "{}", &token)
	dir, address := in.t.TempDir(), harnesstest.Address(in.t)
	for name, text := range map[string]string{"token": token.Status.Token, "namespace": in.namespace, "ca.crt": string(in.plane.ca)} {
		cmdtest.WriteFile(in.t, filepath.Join(dir, name), []byte(text))
	}
	host, port, err := net.SplitHostPort(in.plane.address)
	must.NoError(in.t, err)
	p := pod{url: "http://" + address, Process: newNamespace(in.t).start(harness.Command{
		Args: append(spec.Containers[0].Args, "--addr", address, "--service-account-dir", dir, "--interval=50ms"),
		Env:  []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port},
	})}
	in.t.Cleanup(func() {
		if in.t.Failed() {
			in.t.Log(p.Stderr.String())
		}
	})
	return func() string {
		status, text, _ := p.request("GET", spec.Containers[0].ReadinessProbe.HTTPGet.Path, "", "") // refused until it listens
		return fmt.Sprint(status, " ", text)
	}
}
