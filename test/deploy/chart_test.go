package deploy

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	strict "sigs.k8s.io/yaml"
)

const chart = "../../deploy/helm/harepost"

// needHelm skips the test without helm, or fails it with HAREPOST_TEST_STRICT=true.
func needHelm(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		if os.Getenv("HAREPOST_TEST_STRICT") == "true" {
			t.Fatal("install helm")
		}
		t.Skip("install helm")
	}
}

// helm runs a command on the chart, and returns its output. The error has helm's message.
func helm(t *testing.T, command string, flags ...string) ([]byte, error) {
	t.Helper()
	needHelm(t)
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "helm", slices.Concat(strings.Fields(command), []string{chart, "--kube-version", "1.27.0"}, flags)...)
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return text, fmt.Errorf("helm %s %s: %w: %s", command, flags, err, &stderr)
	}
	return text, nil
}

// render decodes the objects of a release in the namespace shop.
func render(t *testing.T, release string, into map[string]any, flags ...string) {
	t.Helper()
	text, err := helm(t, "template --namespace shop "+release, flags...)
	if err != nil {
		t.Fatal(err)
	}
	decodeManifests(t, text, into)
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// variable returns a variable of the server's container: its text, or SECRET/KEY.
func (m *manifests) variable(name string) string {
	for _, e := range m.set.Spec.Template.Spec.Containers[0].Env {
		switch {
		case e.Name != name:
		case e.ValueFrom != nil:
			return e.ValueFrom.SecretKeyRef.Name + "/" + e.ValueFrom.SecretKeyRef.Key
		default:
			return e.Value
		}
	}
	return ""
}

func TestChartPassesLint(t *testing.T) {
	sets, err := filepath.Glob(chart + "/ci/*-values.yaml")
	if err != nil || len(sets) == 0 {
		t.Fatalf("no sets of values: %v", err)
	}
	for _, values := range append(sets, chart+"/values.yaml") {
		if text, err := helm(t, "lint --strict", "--values", values); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
		// lint only logs a template's call of fail.
		if _, err := helm(t, "template", "--values", values); err != nil {
			t.Error(err)
		}
	}
}

func TestChartHasTheProgramsVersion(t *testing.T) {
	var meta struct{ Version, AppVersion string }
	if err := strict.Unmarshal(file(t, "helm", "harepost", "Chart.yaml"), &meta); err != nil {
		t.Fatal(err)
	}
	source := file(t, "..", "cmd", "harepost", "internal", "version", "version.go")
	if !bytes.Contains(source, fmt.Appendf(nil, "const number = %q", meta.AppVersion)) || meta.Version != meta.AppVersion {
		t.Errorf("Chart.yaml has %+v: set both to the number in version.go", meta)
	}
}

func TestGeneratedFilesAreCurrent(t *testing.T) {
	needHelm(t)
	dir := t.TempDir()
	if text, err := exec.CommandContext(t.Context(), "../../tools/manifests.sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, name := range []string{
		"kubernetes/harepost.yaml", "kubernetes/cluster.yaml", "helm/harepost/files/rules.yml", "helm/harepost/files/dashboard.json",
		"helm/harepost/files/defaults.yaml",
	} {
		if want, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(file(t, name), want) {
			t.Errorf("deploy/%s is not current: run make manifests (%v)", name, err)
		}
	}
}

// identity returns the fields that Kubernetes refuses to change, and those by which a pod finds
// its data, secrets and peers, and clients find the pod.
func (m *manifests) identity() map[string]any {
	spec, pod := m.set.Spec, m.set.Spec.Template.Spec
	fields := map[string]any{
		"selector": spec.Selector, "serviceName": spec.ServiceName, "podManagementPolicy": spec.PodManagementPolicy,
		"volumeClaimTemplates": spec.VolumeClaimTemplates, "revisionHistoryLimit": spec.RevisionHistoryLimit,
		"claim retention": spec.PersistentVolumeClaimRetentionPolicy, "replicas": spec.Replicas, "ordinals": spec.Ordinals,
		"service": m.service.Spec, "headless service": m.headless.Spec, "budget": m.budget.Spec,
		"user": pod.SecurityContext, "volumes": pod.Volumes,
		"container": pod.Containers[0].Name, "mounts": pod.Containers[0].VolumeMounts, "ports": pod.Containers[0].Ports,
	}
	for _, name := range strings.Fields("DATA_DIR ADMIN_TOKEN JOIN_TOKEN JOIN CLUSTER_ADVERTISE CLUSTER_CERT CLUSTER_KEY CLUSTER_CA") {
		fields[name] = m.variable("HAREPOST_" + name)
	}
	return fields
}

// The plain manifests, and a release named harepost, can be applied over the manifests of 0.2.0.
func TestManifestsAndChartKeepIdentityOfRelease020(t *testing.T) {
	for name, objects := range map[string]func(*manifests) map[string]any{"harepost.yaml": (*manifests).alone, "cluster.yaml": (*manifests).clustered} {
		text, err := os.ReadFile(filepath.Join("testdata", "0.2.0", name))
		if err != nil {
			t.Fatal(err)
		}
		var old, plain, release manifests
		released := objects(&old)
		maps.DeleteFunc(released, func(name string, _ any) bool { return strings.HasSuffix(name, "-updater") })
		decodeManifests(t, text, released)
		readManifests(t, name, objects(&plain))
		into := objects(&release)
		into["ServiceAccount/harepost"] = &corev1.ServiceAccount{}
		render(t, "harepost", into, "--set", fmt.Sprint("cluster.enabled=", name == "cluster.yaml"))
		release.check(t)
		for field, want := range old.identity() {
			equal(t, name+": "+field, plain.identity()[field], want)
			equal(t, "the chart instead of "+name+": "+field, release.identity()[field], want)
		}
	}
}

// A custom is an object of the Prometheus Operator, with the fields that the chart uses.
type custom[Spec any] struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              Spec `json:"spec"`
}

type monitorSpec struct {
	Selector  metav1.LabelSelector `json:"selector"`
	Endpoints []map[string]any     `json:"endpoints"`
}

type ruleGroups struct {
	Groups []struct {
		Name  string           `json:"name"`
		Rules []map[string]any `json:"rules"`
	} `json:"groups"`
}

// A platform holds the objects of platform-values.yaml.
type platform struct {
	manifests
	account   corev1.ServiceAccount
	ingress   networkingv1.Ingress
	dashboard corev1.ConfigMap
	monitor   custom[monitorSpec]
	rules     custom[ruleGroups]
}

func renderPlatform(t *testing.T) *platform {
	t.Helper()
	var p platform
	render(t, "eu", p.withUpdater("eu-harepost", map[string]any{
		"StatefulSet/eu-harepost": &p.set, "Service/eu-harepost": &p.service, "Service/eu-harepost-nodes": &p.headless,
		"PodDisruptionBudget/eu-harepost": &p.budget, "ServiceAccount/eu-harepost": &p.account, "Ingress/eu-harepost": &p.ingress,
		"ConfigMap/eu-harepost-dashboard": &p.dashboard, "ServiceMonitor/eu-harepost": &p.monitor, "PrometheusRule/eu-harepost": &p.rules,
	}), "--values", chart+"/ci/platform-values.yaml")
	return &p
}

func TestChartRendersEveryValue(t *testing.T) {
	p := renderPlatform(t)
	pod, updater := p.set.Spec.Template.Spec, p.updater.Spec.Template.Spec
	server, rule := pod.Containers[0], p.ingress.Spec.Rules[0]
	for name, want := range map[string]string{
		"HAREPOST_BOOTSTRAP_EXPECT": "5", "HAREPOST_DRAIN_TIMEOUT": "120s", "GOMEMLIMIT": "",
		"HAREPOST_ADMIN_TOKEN": "eu-harepost/admin-token", "HAREPOST_EGRESS_CA": "/egress/ca.pem",
		"HAREPOST_PUBLIC_URL": "https://webhooks.example.com",
		"HAREPOST_BACKUP_TO":  "s3://backups/harepost", "HAREPOST_BACKUP_SCHEDULE": "30 */6 * * *",
		"HAREPOST_BACKUP_KEEP_DAYS": "7", "HAREPOST_BACKUP_KEEP_WEEKS": "0",
		"HAREPOST_BACKUP_LOG_INTERVAL": "30s", "HAREPOST_BACKUP_KEEP_LOGS": "3", "HAREPOST_BACKUP_DELETE_VERSIONS": "true",
		"AWS_ENDPOINT_URL": "https://s3.example.com", "AWS_REGION": "eu-west-1",
		"AWS_ACCESS_KEY_ID": "s3/AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY": "s3/AWS_SECRET_ACCESS_KEY",
		"OTEL_EXPORTER_OTLP_ENDPOINT": "http://collector:4317", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc", "OTEL_SERVICE_NAME": "eu-harepost",
		"OTEL_TRACES_SAMPLER": "traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0", "HAREPOST_TRACE_RECEIVERS": "",
	} {
		equal(t, name, p.variable(name), want)
	}
	selector := map[string]string{"app.kubernetes.io/name": "eu-harepost"} // another release's pods do not match
	for what, got := range map[string]map[string]string{
		"set": p.set.Spec.Selector.MatchLabels, "service": p.service.Spec.Selector, "headless service": p.headless.Spec.Selector,
		"budget": p.budget.Spec.Selector.MatchLabels, "spread": pod.TopologySpreadConstraints[0].LabelSelector.MatchLabels,
		"monitor": p.monitor.Spec.Selector.MatchLabels,
	} {
		equal(t, "the selector of the "+what, got, selector)
	}
	for what, c := range map[string][2]any{
		"replicas":           {*p.set.Spec.Replicas, int32(5)},
		"pod labels":         {p.set.Spec.Template.Labels, map[string]string{"app.kubernetes.io/name": "eu-harepost", "team": "platform", "tier": "backend"}},
		"pod annotations":    {p.set.Spec.Template.Annotations, map[string]string{"example.com/owner": "platform"}},
		"image":              {strings.HasPrefix(server.Image, "registry.example.com/harepost@sha256:"), true},
		"pull secret":        {pod.ImagePullSecrets[0].Name, "registry"},
		"updater's image":    {updater.Containers[0].Image, "registry.example.com/harepost:0.4.0"},
		"updater's memory":   {updater.Containers[0].Resources.Limits.Memory().String(), "256Mi"},
		"updater's machines": {[]any{updater.NodeSelector, updater.Tolerations, updater.Affinity, updater.ImagePullSecrets}, []any{pod.NodeSelector, pod.Tolerations, pod.Affinity, pod.ImagePullSecrets}},
		"args":               {server.Args, []string{"serve"}},
		"envFrom":            {server.EnvFrom[0].SecretRef.Name, "settings"},
		"storage class":      {*p.set.Spec.VolumeClaimTemplates[0].Spec.StorageClassName, "fast"},
		"storage":            {p.set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage().String(), "100Gi"},
		"certificates":       {pod.Volumes[0].Secret.SecretName, "node-certs"},
		"volumes":            {len(pod.Volumes), len(server.VolumeMounts) - 1},
		"grace period":       {*pod.TerminationGracePeriodSeconds, int64(140)},
		"startup probe":      {server.StartupProbe.FailureThreshold * server.StartupProbe.PeriodSeconds, int32(1800)},
		"service account":    {pod.ServiceAccountName, p.account.Name},
		"workload identity":  {len(p.account.Annotations), 1},
		"scheduling":         {[]string{pod.NodeSelector["pool"], pod.Tolerations[0].Key, pod.PriorityClassName}, []string{"storage", "storage", "high"}},
		"affinity":           {pod.Affinity.NodeAffinity != nil, true},
		"other containers":   {[]string{pod.InitContainers[0].Name, pod.Containers[1].Name}, []string{"prepare", "proxy"}},
		"service port":       {p.service.Spec.Ports[0].Port, int32(443)},
		"ingress backend":    {*rule.HTTP.Paths[0].Backend.Service, networkingv1.IngressServiceBackend{Name: p.service.Name, Port: networkingv1.ServiceBackendPort{Name: p.service.Spec.Ports[0].Name}}},
		"ingress TLS":        {p.ingress.Spec.TLS, []networkingv1.IngressTLS{{Hosts: []string{rule.Host}, SecretName: "webhooks-tls"}}},
		"monitored service":  {subset(selector, p.service.Labels), true},
		"monitored port":     {p.monitor.Spec.Endpoints[0]["port"], p.service.Spec.Ports[0].Name},
		"monitored scheme":   {p.monitor.Spec.Endpoints[0]["scheme"], "https"},
		"label of a monitor": {p.monitor.Labels["release"], "prometheus"},
		"dashboard":          {strings.TrimSpace(p.dashboard.Data["harepost.json"]), strings.TrimSpace(string(file(t, "grafana", "dashboard.json")))},
	} {
		equal(t, what, c[0], c[1])
	}
}

func TestChartExposesOnlyTheInboxes(t *testing.T) {
	var m manifests
	var service corev1.Service
	var ingress networkingv1.Ingress
	into := m.alone()
	into["ServiceAccount/harepost"], into["Service/harepost-inboxes"], into["Ingress/harepost-inboxes"] = &corev1.ServiceAccount{}, &service, &ingress
	render(t, "harepost", into, "--values", chart+"/ci/inboxes-values.yaml")
	port, paths := m.set.Spec.Template.Spec.Containers[0].Ports[1], ingress.Spec.Rules[0].HTTP.Paths
	for what, c := range map[string][2]any{
		"listener":      {m.variable("HAREPOST_INBOX_LISTEN"), fmt.Sprint(":", port.ContainerPort)},
		"URL":           {m.variable("HAREPOST_INBOX_URL"), "https://in.example.com/hooks"},
		"types":         {[]corev1.ServiceType{m.service.Spec.Type, service.Spec.Type}, []corev1.ServiceType{"", "NodePort"}},
		"selector":      {service.Spec.Selector, m.service.Spec.Selector},
		"service ports": {[]any{len(service.Spec.Ports), service.Spec.Ports[0].Port, service.Spec.Ports[0].TargetPort.String()}, []any{1, int32(8000), port.Name}},
		"ingress paths": {[]any{len(paths), paths[0].Path}, []any{1, "/hooks/in"}},
		"ingress annotations": {ingress.Annotations, map[string]string{
			"cert-manager.io/cluster-issuer": "public", "nginx.ingress.kubernetes.io/proxy-body-size": "25m", "nginx.org/client-max-body-size": "25m",
		}},
		"ingress backend": {*paths[0].Backend.Service, networkingv1.IngressServiceBackend{Name: service.Name, Port: networkingv1.ServiceBackendPort{Name: service.Spec.Ports[0].Name}}},
		"ingress TLS":     {ingress.Spec.TLS, []networkingv1.IngressTLS{{Hosts: []string{"in.example.com"}, SecretName: "in-tls"}}},
	} {
		equal(t, what, c[0], c[1])
	}
	m.set = *renderStatefulSet(t, `inboxes: {enabled: true, ingress: {enabled: true, host: in.example.com}}`)
	equal(t, "the default URL", m.variable("HAREPOST_INBOX_URL"), "https://in.example.com")
}

// splitScope returns a query without its matchers of job and namespace, and those of each selector.
func splitScope(t *testing.T, query any) (rest string, scopes []string) {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(query.(string))
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if selector, ok := node.(*parser.VectorSelector); ok {
			var scope []string
			all := selector.LabelMatchers
			selector.LabelMatchers = nil
			for _, m := range all {
				if m.Name == "job" || m.Name == "namespace" {
					scope = append(scope, m.String())
				} else {
					selector.LabelMatchers = append(selector.LabelMatchers, m)
				}
			}
			scopes = append(scopes, strings.Join(scope, ","))
		}
		return nil
	})
	return expr.String(), scopes
}

// The chart's rules are those of rules.yml, and each of their selectors reads only the release.
func TestChartLimitsRulesToTheRelease(t *testing.T) {
	got := renderPlatform(t).rules.Spec
	var want ruleGroups
	if err := strict.Unmarshal(file(t, "prometheus", "rules.yml"), &want); err != nil {
		t.Fatal(err)
	}
	for i, group := range want.Groups {
		want.Groups[i].Rules = slices.DeleteFunc(group.Rules, func(rule map[string]any) bool { return rule["alert"] == "HarepostFallsBehind" })
		for _, rule := range want.Groups[i].Rules {
			rule["expr"], _ = splitScope(t, rule["expr"])
			if rule["labels"] == nil {
				rule["labels"] = map[string]any{}
			}
			labels := rule["labels"].(map[string]any)
			labels["namespace"], labels["team"] = "shop", "platform"
		}
	}
	for _, group := range got.Groups {
		for _, rule := range group.Rules {
			rest, scopes := splitScope(t, rule["expr"])
			equal(t, fmt.Sprint("the scopes of ", rule["expr"]), slices.Compact(scopes), []string{`job="eu-harepost",namespace="shop"`})
			rule["expr"] = rest
		}
	}
	equal(t, "rules", got, want)
}

func TestChartAcceptsTheScheduleAuto(t *testing.T) {
	needHelm(t)
	if out, err := helm(t, "template", "--set", "backup.to=s3://backups,backup.schedule=auto"); err != nil || !strings.Contains(string(out), `"auto"`) {
		t.Errorf("%v: %s", err, out)
	}
}

func TestChartRefusesWrongValuesWithAdvice(t *testing.T) {
	needHelm(t)
	for values, want := range map[string]string{
		"replicas=3":                                        "replicas",
		"ingress.hots=example.com":                          "hots",
		"cluster.nodes=three":                               "nodes",
		"backup.to=gs://bucket":                             "backup",
		"persistence.dataDir=/var/lib/harepost":             "dataDir",
		"env.egress-allow=10.0.0.0/8":                       "egress-allow",
		"cluster.enabled=true,cluster.nodes=2":              "set it to 3 or 5",
		"cluster.nodes=5":                                   "set cluster.enabled",
		"backup.schedule=24h":                               "write five cron fields",
		"backup.keepLast=0":                                 "keepLast",
		"backup.keepDays=10001":                             "keepDays",
		"backup.keepLogs=0":                                 "keepLogs",
		"backup.logIntervalSeconds=3601":                    "logIntervalSeconds",
		"backup.deleteVersions=true":                        "set backup.to to s3://",
		"tracing.endpoint=http://c,tracing.samplerArg=0.01": "set tracing.sampler",
		"ingress.enabled=true":                              "set ingress.host",
		"backup.to=/backups":                                "set backup.existingClaim",
		"backup.to=/data/backups":                           "would be lost with it",
		"backup.existingClaim=backups":                      "set backup.to to a directory",
		"backup.s3.region=eu-west-1":                        "set backup.to to s3://",
		"tracing.receivers=true":                            "set tracing.endpoint",
		"env.HAREPOST_DATA_DIR=/data/other":                 "use the value persistence.dataDir",
		"env.HAREPOST_ADMIN_TOKEN=x":                        "use the value auth.existingSecret",
		"env.HAREPOST_EVENTS_SECRET=x":                      "put it into a Secret",
		`podLabels.app\.kubernetes\.io/name=x`:              "selects the pods",

		"inboxes.enabled=true":                                          "set inboxes.url",
		"inboxes.service.type=LoadBalancer":                             "set inboxes.enabled",
		"inboxes.enabled=true,inboxes.ingress.enabled=true":             "set inboxes.ingress.host",
		"inboxes.url=in.example.com":                                    "write a URL",
		"inboxes.url=https://in.example.com,image.tag=0.3.0":            "has no inboxes",
		"env.HAREPOST_INBOX_LISTEN=:9000":                               "use the value inboxes.enabled",
		"backup.to=s3://b,env.HAREPOST_BACKUP_KEEP_DAYS=1":              "remove it from env",
		"serviceAccount.create=false,serviceAccount.annotations.a=b":    "set serviceAccount.create",
		"monitoring.prometheusRule.enabled=true":                        "set monitoring.serviceMonitor.enabled",
		"monitoring.serviceMonitor.enabled=true,tls.existingSecret=tls": "tlsConfig.serverName",

		"monitoring.serviceMonitor.enabled=true,monitoring.prometheusRule.enabled=true,monitoring.prometheusRule.disabled={Down}": "has Down, which is no alert",
	} {
		t.Run(values, func(t *testing.T) {
			t.Parallel()
			_, err := helm(t, "template", "--set", values)
			if _, message, _ := strings.Cut(fmt.Sprint(err), "Error:"); !strings.Contains(message, want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		})
	}
}
