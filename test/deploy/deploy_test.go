// Package deploy checks the files under deploy/ with the types and parsers of the programs that
// read them. An unknown Kubernetes field or an invalid Prometheus query fails here rather than in
// production.
package deploy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	compose "github.com/compose-spec/compose-go/v2/types"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	kubejson "sigs.k8s.io/json"
	strict "sigs.k8s.io/yaml"
)

func file(t *testing.T, path ...string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(append([]string{"..", "..", "deploy"}, path...)...))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// The rules are read as Prometheus reads them: the form, every query, and every
// template.
func TestPrometheusAcceptsRules(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	groups, errs := rulefmt.Parse(file(t, "prometheus", "rules.yml"), false, model.UTF8Validation, parser.NewParser(parser.Options{}), log)
	for _, err := range errs {
		t.Error(err)
	}
	if groups == nil || len(groups.Groups) == 0 {
		t.Fatal("no rules")
	}
}

// variables substitutes sample values for Grafana's variables.
var variables = strings.NewReplacer("$__rate_interval", "5m", "$__interval", "1m", "$__range", "3h", "$instance", "x")

// Every panel has queries, and Prometheus can parse each.
func TestPrometheusAcceptsDashboardQueries(t *testing.T) {
	type panel struct {
		Title   string
		Type    string
		Targets []struct{ Expr string }
		Panels  []panel // of a collapsed row
	}
	var dashboard panel
	if err := json.Unmarshal(file(t, "grafana", "dashboard.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	p, queries := parser.NewParser(parser.Options{}), 0
	panels := dashboard.Panels
	for _, row := range dashboard.Panels {
		panels = append(panels, row.Panels...)
	}
	for _, panel := range panels {
		if len(panel.Targets) == 0 && panel.Type != "row" {
			t.Errorf("panel %q has no query", panel.Title)
		}
		for _, target := range panel.Targets {
			queries++
			if _, err := p.ParseExpr(variables.Replace(target.Expr)); err != nil {
				t.Errorf("panel %q: %s: %v", panel.Title, target.Expr, err)
			}
		}
	}
	if queries == 0 {
		t.Error("no queries")
	}
}

// manifests holds a file's documents, decoded strictly into Kubernetes types.
type manifests struct {
	service  corev1.Service
	headless corev1.Service // from cluster.yaml
	set      appsv1.StatefulSet
	budget   policyv1.PodDisruptionBudget
	updater  appsv1.Deployment // from cluster.yaml
}

// alone and clustered list the expected documents of the two files by kind and name.
func (m *manifests) alone() map[string]any {
	return map[string]any{"Service/harepost": &m.service, "StatefulSet/harepost": &m.set, "PodDisruptionBudget/harepost": &m.budget}
}

func (m *manifests) clustered() map[string]any {
	into := m.alone()
	into["Service/harepost-nodes"] = &m.headless
	return m.withUpdater("harepost", into)
}

// withUpdater adds the documents of a cluster's updater.
func (m *manifests) withUpdater(name string, into map[string]any) map[string]any {
	for kind, object := range map[string]any{
		"Deployment": &m.updater, "ServiceAccount": &corev1.ServiceAccount{}, "Role": &rbacv1.Role{}, "RoleBinding": &rbacv1.RoleBinding{},
	} {
		into[kind+"/"+name+"-updater"] = object
	}
	return into
}

func readManifests(t *testing.T, name string, into map[string]any) {
	t.Helper()
	decodeManifests(t, file(t, "kubernetes", name), into)
}

// decodeManifests requires exactly the documents that into lists, and only fields of their types.
func decodeManifests(t *testing.T, documents []byte, into map[string]any) {
	t.Helper()
	r := yaml.NewDocumentDecoder(io.NopCloser(bytes.NewReader(bytes.TrimPrefix(documents, []byte("---\n")))))
	defer r.Close()
	for text := make([]byte, len(documents)); ; {
		n, err := r.Read(text)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		var kind struct {
			Kind     string
			Metadata struct{ Name string }
		}
		if err := strict.Unmarshal(text[:n], &kind); err != nil {
			t.Fatal(err)
		}
		object, ok := into[kind.Kind+"/"+kind.Metadata.Name]
		if !ok {
			t.Fatalf("unexpected or duplicate %s %q", kind.Kind, kind.Metadata.Name)
		}
		delete(into, kind.Kind+"/"+kind.Metadata.Name)
		document, err := strict.YAMLToJSONStrict(text[:n])
		if err != nil {
			t.Fatal(err)
		}
		unknown, err := kubejson.UnmarshalStrict(document, object)
		if err := errors.Join(append(unknown, err)...); err != nil {
			t.Errorf("%s: %v", kind.Kind, err)
		}
	}
	for kind := range into {
		t.Errorf("no %s", kind)
	}
	if t.Failed() {
		t.FailNow()
	}
}

// One server: two cannot share a data directory.
func TestKubernetesAcceptsManifests(t *testing.T) {
	var m manifests
	readManifests(t, "harepost.yaml", m.alone())
	m.check(t)
	if *m.set.Spec.Replicas != 1 || m.set.Spec.ServiceName != m.service.Name {
		t.Errorf("%d replicas of the service %s", *m.set.Spec.Replicas, m.set.Spec.ServiceName)
	}
	if mounts := m.set.Spec.Template.Spec.Containers[0].VolumeMounts; len(mounts) != 1 {
		t.Errorf("%d volumes", len(mounts))
	}
}

// Three nodes run on separate machines and find each other by name before they are ready. At most
// one may be unavailable.
func TestKubernetesAcceptsClusterManifests(t *testing.T) {
	var m manifests
	readManifests(t, "cluster.yaml", m.clustered())
	m.check(t)
	must := func(ok bool, what string) {
		t.Helper()
		if !ok {
			t.Error(what)
		}
	}
	spec := m.set.Spec
	must(*spec.Replicas == 3, "replicas are not 3")
	must(spec.PodManagementPolicy == appsv1.ParallelPodManagement, "the first node waits for others that wait for it")
	must(m.headless.Spec.ClusterIP == "None" && m.headless.Spec.PublishNotReadyAddresses, "nodes are found only when they are ready")
	must(spec.ServiceName == m.headless.Name && subset(m.headless.Spec.Selector, spec.Template.Labels), "the nodes have no names")
	updater := m.updater.Spec.Template
	must(!subset(spec.Selector.MatchLabels, updater.Labels), "the services and the budget take the updater for a node")
	must(updater.Spec.Containers[0].Image == spec.Template.Spec.Containers[0].Image, "the updater has another image")
	must(*updater.Spec.SecurityContext.RunAsNonRoot && *updater.Spec.Containers[0].SecurityContext.ReadOnlyRootFilesystem, "the updater is not confined")
	must(m.budget.Spec.MaxUnavailable.IntValue() == 1, "more than one node may be away")
	must(len(spec.Template.Spec.TopologySpreadConstraints) == 1, "two nodes may be on one machine")
	taints := spec.Template.Spec.TopologySpreadConstraints[0].NodeTaintsPolicy
	must(taints != nil && *taints == corev1.NodeInclusionPolicyHonor, "a tainted machine can keep the third pod pending")
	env := map[string]corev1.EnvVar{}
	for i, e := range spec.Template.Spec.Containers[0].Env {
		env[e.Name] = e
		must(e.Name != "HAREPOST_NODE_ID" || i == 0, "the node's id is used before it is known")
	}
	must(env["HAREPOST_NODE_ID"].ValueFrom.FieldRef.FieldPath == "metadata.name", "the node's id is not the pod's name")
	var addresses []string
	for i := range 3 {
		addresses = append(addresses, fmt.Sprintf("%s-%d.%s:%d", m.set.Name, i, m.headless.Name, m.headless.Spec.Ports[0].Port))
	}
	must(env["HAREPOST_JOIN"].Value == strings.Join(addresses, ","), "the nodes look for others elsewhere: "+env["HAREPOST_JOIN"].Value)
	must("harepost-0"+strings.TrimPrefix(env["HAREPOST_CLUSTER_ADVERTISE"].Value, "$(HAREPOST_NODE_ID)") == addresses[0], "the advertised address differs from the join address")
	must(env["HAREPOST_BOOTSTRAP_EXPECT"].Value == "3", "HAREPOST_BOOTSTRAP_EXPECT is not 3")
	must(env["HAREPOST_JOIN_TOKEN"].ValueFrom.SecretKeyRef != nil, "the join token is in clear text")
	must(spec.Template.Spec.Volumes[0].Secret != nil && *spec.Template.Spec.Volumes[0].Secret.DefaultMode == 0o440, "the keys can be read by everyone, or not by the nodes")
}

// check verifies the properties common to both deployments: consistent references, a non-root user,
// a read-only root file system and enough time to drain.
func (m *manifests) check(t *testing.T) {
	t.Helper()
	pod := m.set.Spec.Template.Spec
	if len(pod.Containers) != 1 {
		t.Fatalf("%d containers", len(pod.Containers))
	}
	c := pod.Containers[0]
	must := func(ok bool, what string) {
		t.Helper()
		if !ok {
			t.Error(what)
		}
	}
	labels := m.set.Spec.Template.Labels
	for what, selector := range map[string]map[string]string{
		"service": m.service.Spec.Selector, "set": m.set.Spec.Selector.MatchLabels, "budget": m.budget.Spec.Selector.MatchLabels,
	} {
		must(len(selector) > 0 && subset(selector, labels), "the "+what+" does not select the pod")
	}
	ports := map[string]bool{}
	for _, p := range c.Ports {
		ports[p.Name] = true
	}
	must(ports[m.service.Spec.Ports[0].TargetPort.String()], "the service's port is none of the container's")
	for path, probe := range map[string]*corev1.Probe{"/readyz": c.ReadinessProbe, "/healthz": c.LivenessProbe} {
		must(probe != nil && probe.HTTPGet != nil && probe.HTTPGet.Path == path && ports[probe.HTTPGet.Port.String()], "no probe of "+path)
	}
	must(c.StartupProbe != nil && c.StartupProbe.FailureThreshold*c.StartupProbe.PeriodSeconds >= 300, "a start has less than five minutes")
	must(pod.SecurityContext.RunAsNonRoot != nil && *pod.SecurityContext.RunAsNonRoot, "it may be root")
	must(*c.SecurityContext.ReadOnlyRootFilesystem && !*c.SecurityContext.AllowPrivilegeEscalation, "it may write outside its volume, or gain rights")
	must(len(c.SecurityContext.Capabilities.Drop) == 1 && c.SecurityContext.Capabilities.Drop[0] == "ALL", "it keeps capabilities")
	must(*pod.TerminationGracePeriodSeconds > 5+30+2, "it is killed while it drains")
	must(len(m.set.Spec.VolumeClaimTemplates) == 1 &&
		c.VolumeMounts[0].Name == m.set.Spec.VolumeClaimTemplates[0].Name, "the mount does not match the volume claim")
	for _, e := range c.Env {
		must(e.Name != "HAREPOST_ADMIN_TOKEN" || e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil, "the admin token is in clear text")
	}
}

func subset(of, labels map[string]string) bool {
	for k, v := range of {
		if labels[k] != v {
			return false
		}
	}
	return true
}

var tokens = compose.Mapping{"HAREPOST_ADMIN_TOKEN": "x", "HAREPOST_JOIN_TOKEN": "y"}

// loadCompose loads a file under deploy.
func loadCompose(t *testing.T, name string, env compose.Mapping) (*compose.Project, error) {
	path, err := filepath.Abs(filepath.Join("..", "..", "deploy", name))
	if err != nil {
		return nil, err
	}
	details := compose.ConfigDetails{WorkingDir: filepath.Dir(path), ConfigFiles: []compose.ConfigFile{{Filename: path}}, Environment: env.Clone()}
	return loader.LoadWithContext(t.Context(), details)
}

// With another name of a volume, an installation would start empty.
func TestComposeVolumes(t *testing.T) {
	for name, want := range map[string]string{
		"docker/compose.yaml":         "harepost_data",
		"docker/compose.cluster.yaml": "harepost-cluster_certs harepost-cluster_n1 harepost-cluster_n2 harepost-cluster_n3",
	} {
		project, err := loadCompose(t, name, tokens)
		if err != nil {
			t.Fatal(err)
		}
		var volumes []string
		for _, s := range project.Services {
			volumes = append(volumes, project.Volumes[s.Volumes[0].Source].Name)
			if _, err := os.Stat(filepath.Join(s.Build.Context, s.Build.Dockerfile)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if slices.Sort(volumes); strings.Join(volumes, " ") != want {
			t.Errorf("%s has the volumes %s, want %s", name, volumes, want)
		}
	}
}

// between returns the text of a page of the manual between two marks.
func between(t *testing.T, page, start, end string) []byte {
	t.Helper()
	_, rest, _ := bytes.Cut(file(t, "..", "docs", page), []byte(start))
	text, _, found := bytes.Cut(rest, []byte(end))
	if !found {
		t.Fatalf("%s has nothing between %q and %q", page, start, end)
	}
	return text
}

// A restore into another directory would last only until the manifest is applied again.
func TestManualRestoresIntoTheManifestsDirectory(t *testing.T) {
	var m manifests
	readManifests(t, "harepost.yaml", m.alone())
	var pod corev1.Pod
	if err := strict.UnmarshalStrict(between(t, "kubernetes.md", "<<'POD'\n", "\nPOD\n"), &pod); err != nil {
		t.Fatal(err)
	}
	server, restore := m.set.Spec.Template.Spec.Containers[0], pod.Spec.Containers[0]
	dir := corev1.EnvVar{Name: "HAREPOST_DATA_DIR", Value: restore.Args[len(restore.Args)-1]}
	if !slices.Contains(server.Env, dir) || !slices.Contains(restore.Args, "--replace") || restore.VolumeMounts[0].MountPath != server.VolumeMounts[0].MountPath {
		t.Errorf("the pod runs %s with %v", restore.Args, restore.VolumeMounts)
	}
	if claim := pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName; claim != m.set.Spec.VolumeClaimTemplates[0].Name+"-"+m.set.Name+"-0" {
		t.Errorf("the pod mounts %s", claim)
	}
}

// A test in test/e2e/docs runs a server with this service's variables.
func TestComposeAcceptsTheServiceThatReplacesSvix(t *testing.T) {
	project, err := loader.LoadWithContext(t.Context(), compose.ConfigDetails{
		WorkingDir:  ".",
		ConfigFiles: []compose.ConfigFile{{Filename: "compose.yaml", Content: between(t, "migrating.md", "```yaml norun: needs Docker\n", "```")}},
		Environment: compose.Mapping{"HAREPOST_ADMIN_TOKEN": "x", "SVIX_JWT_SECRET": "y"},
	}, func(o *loader.Options) { o.SetProjectName("shop", true) })
	if err != nil {
		t.Fatal(err)
	}
	if s := project.Services["harepost"]; len(s.Volumes) != 1 || s.Volumes[0].Target != "/data" || s.HealthCheck != nil {
		t.Errorf("volumes %v, and a health check that replaces the image's: %v", s.Volumes, s.HealthCheck)
	}
}

// The compose file of a cluster has three nodes with names, certificates and volumes
// of their own.
func TestComposeAcceptsClusterFile(t *testing.T) {
	project, err := loadCompose(t, "docker/compose.cluster.yaml", tokens)
	if err != nil {
		t.Fatal(err)
	}
	certs := strings.Join(project.Services["certs"].Command, " ")
	for _, id := range []string{"n1", "n2", "n3"} {
		s, ok := project.Services[id]
		if !ok {
			t.Fatalf("no %s", id)
		}
		for name, want := range map[string]string{
			"HAREPOST_NODE_ID": id, "HAREPOST_CLUSTER_ADVERTISE": id + ":7400", "HAREPOST_BOOTSTRAP_EXPECT": "3",
			"HAREPOST_CLUSTER_CERT": "/certs/nodes/" + id + ".pem", "HAREPOST_CLUSTER_KEY": "/certs/nodes/" + id + "-key.pem",
			"HAREPOST_ADMIN_TOKEN": "x", "HAREPOST_JOIN_TOKEN": "y", "HAREPOST_JOIN": "n1:7400,n2:7400,n3:7400",
		} {
			if got := s.Environment[name]; got == nil || *got != want {
				t.Errorf("%s: %s is not %s", id, name, want)
			}
		}
		if len(s.Volumes) != 2 || s.Volumes[0].Source != id || s.Volumes[0].Target != "/data" || !s.Volumes[1].ReadOnly {
			t.Errorf("%s: volumes %+v", id, s.Volumes)
		}
		if len(s.Ports) != 1 || s.Ports[0].HostIP != "127.0.0.1" || !s.ReadOnly {
			t.Errorf("%s: ports %+v, read-only %t", id, s.Ports, s.ReadOnly)
		}
		if !strings.Contains(certs, "--node "+id) {
			t.Errorf("%s gets no certificate: %s", id, certs)
		}
	}
}

// A .env that begins as the example gives the server every setting.
func TestComposePassesTheSettingsOfDotEnv(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("..", "..", "deploy", "docker"))); err != nil {
		t.Fatal(err)
	}
	settings := append(file(t, "docker", "example.env"), "HAREPOST_ADMIN_TOKEN=x\nHAREPOST_JOIN_TOKEN=y\nHAREPOST_RATE_LIMIT=7\n"...)
	if err := os.WriteFile(filepath.Join(dir, ".env"), settings, 0o600); err != nil {
		t.Fatal(err)
	}
	env, err := dotenv.Read(filepath.Join(dir, ".env")) // as Compose does
	if err != nil {
		t.Fatal(err)
	}
	for name, service := range map[string]string{"compose.yaml": "harepost", "compose.cluster.yaml": "n2"} {
		details := compose.ConfigDetails{WorkingDir: dir, ConfigFiles: []compose.ConfigFile{{Filename: filepath.Join(dir, name)}}, Environment: env}
		project, err := loader.LoadWithContext(t.Context(), details)
		if err != nil {
			t.Fatal(err)
		}
		if got := project.Services[service].Environment["HAREPOST_RATE_LIMIT"]; got == nil || *got != "7" {
			t.Errorf("%s: the server has the variables %v", name, project.Services[service].Environment)
		}
	}
}

// The compose file is valid, requires an admin token and listens on loopback only.
func TestComposeAcceptsFile(t *testing.T) {
	if _, err := loadCompose(t, "docker/compose.yaml", nil); err == nil || !strings.Contains(err.Error(), "HAREPOST_ADMIN_TOKEN") {
		t.Errorf("without an admin token: %v", err)
	}
	project, err := loadCompose(t, "docker/compose.yaml", tokens)
	if err != nil {
		t.Fatal(err)
	}
	s := project.Services["harepost"]
	for _, p := range s.Ports {
		if p.HostIP != "127.0.0.1" {
			t.Errorf("port %s is published on %q", p.Published, p.HostIP)
		}
	}
	if len(s.Ports) == 0 || !s.ReadOnly || s.Build == nil || s.Build.Dockerfile != "deploy/Dockerfile" {
		t.Errorf("%d ports, read-only %t, build %+v", len(s.Ports), s.ReadOnly, s.Build)
	}
}
