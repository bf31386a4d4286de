package deploy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	strict "sigs.k8s.io/yaml"
)

var digest = "sha256:" + strings.Repeat("0123456789abcdef", 4)

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// template renders the release harepost with a file of values.
func template(t *testing.T, values string, flags ...string) (string, error) {
	t.Helper()
	text, err := helm(t, "template harepost", append(flags, "--values", writeFile(t, filepath.Join(t.TempDir(), "values.yaml"), values))...)
	return string(text), err
}

func mustTemplate(t *testing.T, values string, flags ...string) string {
	t.Helper()
	text, err := template(t, values, flags...)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func renderStatefulSet(t *testing.T, values string, flags ...string) *appsv1.StatefulSet {
	t.Helper()
	var set appsv1.StatefulSet
	text := mustTemplate(t, values, append(flags, "--show-only=templates/statefulset.yaml")...)
	decodeManifests(t, []byte(text), map[string]any{"StatefulSet/harepost": &set})
	return &set
}

// blankOthers returns given, with each other value of defaults at the depth, or above it if it has no
// parts, replaced by blank's result.
func blankOthers(defaults, given map[string]any, depth int, blank func(any) any) map[string]any {
	values := map[string]any{}
	for key, value := range given {
		values[key] = value
	}
	for key, value := range defaults {
		parts, _ := value.(map[string]any)
		givenParts, _ := given[key].(map[string]any)
		switch {
		case slices.Contains([]string{"resources", "podSecurityContext", "securityContext", "grafana_dashboard"}, key): // null removes them
		case len(parts) > 0 && (depth > 1 || givenParts != nil):
			values[key] = blankOthers(parts, givenParts, depth-1, blank)
		case given[key] == nil:
			values[key] = blank(value)
		}
	}
	return values
}

func TestEmptyValueMeansItsDefault(t *testing.T) {
	t.Parallel()
	null := func(any) any { return nil }
	emptyText := func(value any) any {
		if _, isText := value.(string); isText {
			return ""
		}
		return value
	}
	// With these values, the templates read all others.
	const everything = `{cluster: {enabled: true}, ingress: {enabled: true, host: example.com}, backup: {to: "s3://b"}, encryption: {existingSecret: keys},
		inboxes: {enabled: true, ingress: {enabled: true, host: in.example.com}},
		tracing: {endpoint: "http://c"}, monitoring: {serviceMonitor: {enabled: true}, prometheusRule: {enabled: true}, dashboard: {enabled: true}}}`
	for _, base := range []string{"{}", everything} {
		var defaults, given map[string]any
		if err := errors.Join(strict.Unmarshal(file(t, "helm", "harepost", "values.yaml"), &defaults), strict.Unmarshal([]byte(base), &given)); err != nil {
			t.Fatal(err)
		}
		want := mustTemplate(t, base)
		for _, values := range []any{
			blankOthers(defaults, given, 1, null), blankOthers(defaults, given, 2, null), blankOthers(defaults, given, 3, null),
			blankOthers(defaults, given, 3, emptyText),
		} {
			text, err := strict.Marshal(values)
			if err != nil {
				t.Fatal(err)
			}
			if got := mustTemplate(t, string(text)); got != want {
				t.Errorf("the values\n%s\ngive\n%s\nwant\n%s", text, got, want)
			}
		}
	}
}

func TestNullRemovesEntriesResourcesAndSecurityContexts(t *testing.T) {
	t.Parallel()
	set := renderStatefulSet(t, `{env: {UNSET: null}, podLabels: {unset: null}, probes: {startup: {periodSeconds: null}},
		resources: {limits: null, requests: {memory: 2Gi, cpu: null}}, podSecurityContext: {runAsUser: null}, securityContext: null}`)
	pod := set.Spec.Template.Spec
	server := pod.Containers[0]
	equal(t, "the variable", strings.Contains(fmt.Sprint(server.Env), "UNSET"), false)
	equal(t, "labels", len(set.Spec.Template.Labels), 1)
	equal(t, "the probe's period", server.StartupProbe.PeriodSeconds, int32(2))
	equal(t, "requests and limits", []int{len(server.Resources.Requests), len(server.Resources.Limits)}, []int{1, 0})
	equal(t, "user and group", []bool{pod.SecurityContext.RunAsUser != nil, pod.SecurityContext.RunAsGroup != nil}, []bool{false, true})
	equal(t, "the container's context", server.SecurityContext == nil, true)
}

func TestChartWorksAsSubchart(t *testing.T) {
	t.Parallel()
	needHelm(t)
	parent := t.TempDir()
	if err := os.CopyFS(filepath.Join(parent, "charts", "harepost"), os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(parent, "Chart.yaml"), `{apiVersion: v2, name: shop, version: 1.0.0,
		dependencies: [{name: harepost, version: "*", alias: hooks, condition: hooks.enabled}]}`)
	writeFile(t, filepath.Join(parent, "values.yaml"), `{global: {imageRegistry: other, unset: null},
		hooks: {enabled: true, cluster: {enabled: true}, env: null, podAnnotations: null, backup: null, image: {tag: null}}}`)
	text, err := exec.CommandContext(t.Context(), "helm", "template", "harepost", parent, "--kube-version", "1.27.0").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	var m manifests
	into := m.clustered()
	into["ServiceAccount/harepost"] = &corev1.ServiceAccount{}
	decodeManifests(t, text, into)
	m.check(t)
}

func TestImageIsNamedOnce(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		`{repository: "r.example:5000/harepost", tag: "1.10"}`:  "r.example:5000/harepost:1.10",
		`{repository: "r.example:5000/harepost:v1"}`:            "r.example:5000/harepost:v1",
		`{repository: "harepost:v1", tag: v1}`:                  "harepost:v1",
		`{repository: "harepost@` + digest + `"}`:               "harepost@" + digest,
		`{repository: "harepost:v1", digest: "` + digest + `"}`: "harepost:v1@" + digest,
		`{tag: "v1@` + digest + `"}`:                            "harepost:v1@" + digest,
		`{tag: v1, digest: "` + digest + `"}`:                   "harepost@" + digest,
	} {
		equal(t, values, renderStatefulSet(t, "image: "+values).Spec.Template.Spec.Containers[0].Image, want)
	}
}

func TestChartAcceptsOtherSpellings(t *testing.T) {
	t.Parallel()
	set := renderStatefulSet(t, `{imagePullSecrets: [one, {name: two}], commonLabels: {app.kubernetes.io/instance: mine},
		resources: {requests: {cpu: 0.5, memory: 1073741824}, limits: {cpu: 500m, memory: 1Gi}}}`,
		"--set=image.tag=20270104,podAnnotations.port=8080")
	pod := set.Spec.Template.Spec
	equal(t, "image", pod.Containers[0].Image, "harepost:20270104")
	equal(t, "annotation", set.Spec.Template.Annotations["port"], "8080")
	equal(t, "pull secrets", fmt.Sprint(pod.ImagePullSecrets), "[{one} {two}]")
	equal(t, "label", set.Labels["app.kubernetes.io/instance"], "mine")
}

// The kubelet replaces $(NAME) only with a variable that comes earlier.
func TestVariableFollowsThoseThatItNames(t *testing.T) {
	t.Parallel()
	set := renderStatefulSet(t, `{cluster: {enabled: true}, tracing: {endpoint: "http://$(NODE):4318"}, backup: {to: "s3://$(A)"}, env: {
		A: "$(B)-$(HAREPOST_NODE_ID)", B: "$(Z)", Z: "$$(A) $(Z) $(OTEL_EXPORTER_OTLP_ENDPOINT)", EMPTY: "",
		NODE: {valueFrom: {fieldRef: {fieldPath: status.hostIP}}}}}`)
	var names []string
	for _, e := range set.Spec.Template.Spec.Containers[0].Env {
		equal(t, e.Name+" is repeated", slices.Contains(names, e.Name), false)
		names = append(names, e.Name)
	}
	want := []string{"HAREPOST_NODE_ID", "NODE", "OTEL_EXPORTER_OTLP_ENDPOINT", "Z", "B", "A", "HAREPOST_BACKUP_TO", "EMPTY"}
	equal(t, "the order", slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(want, name) }), want)
}

// An image before 0.4.0 neither has the updater's command nor reads the memory limit.
func TestUpdaterAndGOMEMLIMITFollowTheImage(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]struct{ updater, limit bool }{
		`cluster: {enabled: true}`:                                                          {updater: true},
		`cluster: {enabled: true, nodes: 1}`:                                                {},
		`{cluster: {enabled: true}, updater: {enabled: false}}`:                             {},
		`{cluster: {enabled: true}, image: {tag: 0.3.0}}`:                                   {limit: true},
		`{cluster: {enabled: true}, image: {tag: 0.3.0}, updater: {image: harepost:0.4.0}}`: {updater: true, limit: true},
		`env: {GOMEMLIMIT: 900MiB}`:                                                         {limit: true},
	} {
		text := mustTemplate(t, values)
		equal(t, values+": the updater", strings.Contains(text, "update-pods"), want.updater)
		equal(t, values+": the partition", strings.Contains(text, "partition:"), want.updater)
		equal(t, values+": GOMEMLIMIT", strings.Contains(text, "GOMEMLIMIT"), want.limit)
		equal(t, values+": its value", strings.Contains(text, `"900MiB"`), want.limit)
	}
}

func TestChartNamesTheWrongValueAndItsForm(t *testing.T) {
	t.Parallel()
	needHelm(t)
	for values, want := range map[string]string{
		`image: {tag: 1.10}`:                                  "image.tag must be text, but was read as 1.1: put it in quotes",
		`ingress: {annotations: {buffering: off}}`:            "ingress.annotations.buffering must be text, but was read as false",
		`podLabels: {version: 1.0}`:                           "podLabels.version must be text",
		`tolerations: [{key: spot, value: true}]`:             "tolerations[].value must be text",
		`commonLabels: {owner: a@example.com}`:                `commonLabels.owner is "a@example.com": write at most 63`,
		`image: {repository: "harepost:v1", tag: v2}`:         "has the tag v1, and image.tag is v2",
		`image: {repository: "https://r.example/h"}`:          "without a scheme",
		`image: {tag: "` + digest + `"}`:                      "belongs into image.digest",
		`image: {repository: "h@` + digest + `", tag: v2}`:    "image.tag v2 has no effect",
		`resources: {requests: {memory: 2Gi}}`:                "resources.requests.memory is 2Gi, which exceeds resources.limits.memory of 1Gi",
		`resources: {limits: {memory: 500M}}`:                 "resources.requests.memory is 512Mi, which exceeds",
		`resources: {limits: {cpu: 0.25}}`:                    "resources.requests.cpu is 500m, which exceeds",
		`resources: {limits: {memory: 2GB}}`:                  `resources.limits.memory is "2GB": write a quantity`,
		`resources: {requests: {memory: 512m}}`:               "less than a megabyte",
		`updater: {resources: {requests: {memory: 1Gi}}}`:     "updater.resources.requests.memory is 1Gi",
		`persistence: {size: 20GB}`:                           `persistence.size is "20GB": write a size with its unit`,
		`ingress: {host: "https://example.com"}`:              "without a scheme, port or wildcard",
		`tracing: {endpoint: "collector:4317"}`:               "write a URL",
		`tracing: {endpoint: "http://c", samplerArg: 10}`:     "a share from 0 to 1",
		`tracing: {endpoint: "http://$(NODE):4318"}`:          "uses the variable NODE, which is not set",
		`tracing: {endpoint: "http://${NODE}:4318"}`:          "expands only $(NAME)",
		`tracing: {endpoint: "http://c:4318?key=a"}`:          "without a query",
		`backup: {to: "s3://${BUCKET}/p"}`:                    "expands only $(NAME)",
		`updater: {image: "harepost:0.3.0"}`:                  "has no updater",
		`env: {A: "$(B)", B: "$(A)"}`:                         "A -> B -> A",
		`backup: {to: "/b/$(A)", existingClaim: b}`:           "cannot use a variable",
		`fullnameOverride: "no"`:                              "a service cannot have the name no",
		`cluster: {enabled: true, nodes: 11}`:                 "at most 9",
		`extraVolumes: [{name: data}]`:                        "already has a volume of that name",
		`extraVolumeMounts: [{name: ca, mountPath: /ca}]`:     "add it to extraVolumes",
		`extraVolumeMounts: [{name: data, mountPath: /data}]`: "choose another path",
		`extraContainers: [{name: harepost}]`:                 "the server's container",
	} {
		if _, err := template(t, values); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
	if strings.Contains(string(file(t, "helm", "harepost", "values.schema.json")), `"pattern"`) {
		t.Error("values.schema.json has a pattern, which Helm shows without advice: move it to templates/_forms.tpl")
	}
}

func TestLogIntervalOfZeroReachesOnlyServersThatShipALog(t *testing.T) {
	none := corev1.EnvVar{Name: "HAREPOST_BACKUP_LOG_INTERVAL", Value: "0s"}
	for tag, want := range map[string]bool{"0.4.0": true, "0.3.0": false} {
		set := renderStatefulSet(t, `{image: {tag: "`+tag+`"}, backup: {to: "s3://b", logIntervalSeconds: 0}}`)
		if got := slices.Contains(set.Spec.Template.Spec.Containers[0].Env, none); got != want {
			t.Errorf("image %s: the variable is set: %t, want %t", tag, got, want)
		}
	}
}

func TestStartupProbeOutlastsTheLookForAnOriginal(t *testing.T) {
	for _, values := range []string{`{}`, `{cluster: {enabled: true, nodes: 1}}`} {
		server := renderStatefulSet(t, values).Spec.Template.Spec.Containers[0]
		if p := server.StartupProbe; p.PeriodSeconds*p.FailureThreshold < 2*30 || server.LivenessProbe.HTTPGet.Path != "/healthz" {
			t.Errorf("%s: the probes would restart a restored server that is unready for 30 s: %v, %v", values, p, server.LivenessProbe)
		}
	}
}
