package kubernetes

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const (
	root       = "../../.."
	chart      = root + "/deploy/helm/harepost"
	adminToken = "the-admin-token-of-this-test"
)

func TestMain(m *testing.M) { cmdtest.MainLong(m) }

// An object has the fields of a StatefulSet and an Ingress that the tests read.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Template    struct{ Spec podSpec }
		Rules       []struct {
			HTTP struct {
				Paths []struct {
					Path     string
					PathType string `yaml:"pathType"`
				}
			}
		}
	}
}

type podSpec struct {
	Containers []container
	Volumes    []struct {
		Name   string
		Secret struct {
			Name string `yaml:"secretName"`
		}
		Claim struct {
			Name string `yaml:"claimName"`
		} `yaml:"persistentVolumeClaim"`
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        struct {
			Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
			Field  struct {
				Path string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Startup   probe `yaml:"startupProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
}

type probe struct {
	Get struct{ Path, Port, Scheme string } `yaml:"httpGet"`
}

// render returns the objects of the release harepost by kind.
func render(t *testing.T, flags ...string) map[string]object {
	t.Helper()
	harnesstest.Need(t, "helm")
	var stderr bytes.Buffer
	helm := exec.CommandContext(t.Context(), "helm", append([]string{"template", "harepost", chart, "--kube-version", "1.27.0"}, flags...)...)
	helm.Stderr = &stderr
	text, err := helm.Output()
	if err != nil {
		t.Fatalf("helm template: %v: %s", err, &stderr)
	}
	return decode(t, text)
}

func decode(t *testing.T, text []byte) map[string]object {
	t.Helper()
	objects := map[string]object{}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o object
		err := documents.Decode(&o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must.NoError(t, err)
		objects[o.Kind] = o
	}
}

// A namespace holds what outlives a pod: Secrets, claims and the pods' addresses.
type namespace struct {
	t         *testing.T
	dir       string            // has secrets/NAME/KEY and claims/NAME
	addresses map[string]string // loopback addresses by POD:PORT
}

func newNamespace(t *testing.T) *namespace {
	n := &namespace{t: t, dir: t.TempDir(), addresses: map[string]string{}}
	n.setSecret("harepost", "admin-token", adminToken)
	n.setSecret("harepost", "join-token", "the-join-token-of-this-test")
	return n
}

func (n *namespace) secretDir(name string) string { return filepath.Join(n.dir, "secrets", name) }
func (n *namespace) claimDir(name string) string  { return filepath.Join(n.dir, "claims", name) }

func (n *namespace) setSecret(name, key, value string) {
	must.NoError(n.t, os.MkdirAll(n.secretDir(name), 0o700))
	must.NoError(n.t, os.WriteFile(filepath.Join(n.secretDir(name), key), []byte(value), 0o440))
}

func (n *namespace) address(pod, port string) string {
	if n.addresses[pod+":"+port] == "" {
		n.addresses[pod+":"+port] = harnesstest.Address(n.t)
	}
	return n.addresses[pod+":"+port]
}

// run runs a command of the program to its end, and returns its output.
func (n *namespace) run(args ...string) string {
	n.t.Helper()
	p := n.start(harness.Command{Args: args, Env: []string{"HAREPOST_ADMIN_TOKEN=" + adminToken}})
	must.NoError(n.t, p.Wait(cmdtest.Context(n.t)))
	if p.ExitCode() != 0 {
		n.t.Fatalf("harepost %s: %s", args, p.Stderr.String())
	}
	return p.Stdout.String()
}

func (n *namespace) start(c harness.Command) *harness.Process {
	n.t.Helper()
	c.Args = append([]string{harnesstest.Program(n.t)}, c.Args...)
	p, err := harness.Start(c)
	must.NoError(n.t, err)
	n.t.Cleanup(p.Kill)
	return p
}

// mountedPath returns the place of a pod's path on this machine. A path on no volume fails the
// test, because the image has no other directory that the server could use.
func (n *namespace) mountedPath(pod string, spec podSpec, path string) string {
	n.t.Helper()
	for _, mount := range spec.Containers[0].Mounts {
		rest, ok := strings.CutPrefix(path+"/", mount.Path+"/")
		if !ok {
			continue
		}
		claim := mount.Name + "-" + pod // from the StatefulSet's template
		for _, volume := range spec.Volumes {
			switch {
			case volume.Name != mount.Name:
			case volume.Secret.Name != "":
				return filepath.Join(n.secretDir(volume.Secret.Name), rest)
			default:
				claim = volume.Claim.Name
			}
		}
		must.NoError(n.t, os.MkdirAll(n.claimDir(claim), 0o700))
		return filepath.Join(n.claimDir(claim), rest)
	}
	n.t.Fatalf("%s is on no volume of %s", path, pod)
	return ""
}

// environment returns a pod's variables as the kubelet resolves them, with its paths, ports and
// peers replaced by those on this machine.
func (n *namespace) environment(pod string, set object) []string {
	n.t.Helper()
	spec := set.Spec.Template.Spec
	peer := regexp.MustCompile(`([\w-]+)\.` + set.Spec.ServiceName + `:(\d+)`)
	env := []string{"TMPDIR=" + filepath.Join(n.dir, "missing")} // the image has no /tmp
	var references []string
	for _, e := range spec.Containers[0].Env {
		value := strings.NewReplacer(references...).Replace(e.Value)
		if secret := e.From.Secret; secret.Name != "" {
			text, err := os.ReadFile(filepath.Join(n.secretDir(secret.Name), secret.Key))
			must.NoError(n.t, err)
			value = string(text)
		} else if e.From.Field.Path == "metadata.name" {
			value = pod
		}
		references = append(references, "$("+e.Name+")", value)
		if port, ok := strings.CutPrefix(value, ":"); ok {
			value = n.address(pod, port)
		} else if strings.HasPrefix(value, "/") {
			value = n.mountedPath(pod, spec, value)
		}
		for _, m := range peer.FindAllStringSubmatch(value, -1) {
			value = strings.Replace(value, m[0], n.address(m[1], m[2]), 1)
		}
		env = append(env, e.Name+"="+value)
	}
	return env
}

// A pod is a running server.
type pod struct {
	*harness.Process
	url string
}

// apply starts the pods of a StatefulSet, and waits until each passes its three probes.
func (n *namespace) apply(set object) []pod {
	n.t.Helper()
	c := set.Spec.Template.Spec.Containers[0]
	pods := make([]pod, set.Spec.Replicas)
	for i := range pods {
		name := fmt.Sprint(set.Metadata.Name, "-", i)
		pods[i].Process = n.start(harness.Command{Name: name, Args: c.Args, Env: n.environment(name, set)})
	}
	for i := range pods {
		p := &pods[i]
		for _, probe := range []probe{c.Startup, c.Readiness, c.Liveness} {
			p.url = ""
			for _, port := range c.Ports {
				if port.Name == probe.Get.Port {
					p.url = strings.ToLower(cmp.Or(probe.Get.Scheme, "http")) + "://" + n.address(p.Name, fmt.Sprint(port.Number))
				}
			}
			err := harness.Poll(cmdtest.Context(n.t), 20*time.Millisecond, func() (bool, error) {
				if !p.Running() {
					return false, errors.New(p.State())
				}
				status, _, _ := p.request("GET", probe.Get.Path, "", "") // refused until the server listens
				return status == http.StatusOK, nil
			})
			if err != nil {
				n.t.Fatalf("%s fails the probe %+v: %v\n%s", p.Name, probe.Get, err, p.Stderr.String())
			}
		}
	}
	return pods
}

// stop stops pods with SIGTERM, and keeps their claims.
func (n *namespace) stop(pods []pod) {
	n.t.Helper()
	for _, p := range pods {
		must.NoError(n.t, p.Stop(cmdtest.Context(n.t)))
	}
}

// client verifies no certificate, like the kubelet.
var client = &http.Client{
	Timeout:   cmdtest.Timeout,
	Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

func (p pod) request(method, path, token, body string) (status int, response string, err error) {
	req, err := http.NewRequest(method, p.url+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// call returns the response to a request that must succeed.
func (p pod) call(t *testing.T, method, path, token, body string) string {
	t.Helper()
	status, response, err := p.request(method, path, token, body)
	if err != nil || status/100 != 2 {
		t.Fatalf("%s %s on %s: %d %s %v", method, path, p.Name, status, response, err)
	}
	return response
}
