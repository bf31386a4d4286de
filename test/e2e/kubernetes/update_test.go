package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

const (
	asCluster    = "--set=cluster.enabled=true"
	manifest     = root + "/deploy/kubernetes/cluster.yaml"
	updaterReady = "200 all pods are updated and ready"
)

// install creates three pods. All exist before any is ready, as a new cluster needs.
func (in *installation) install(state, program string, args ...string) {
	in.t.Helper()
	in.run(program, args...)
	in.waitForPods("new new new")
	in.start(state, 0, 1, 2)
}

// restart waits until the pods are as before, where one is stopping, and starts its successor.
func (in *installation) restart(before, state string) {
	in.t.Helper()
	in.waitForPods(before)
	ordinal := len(strings.Fields(before[:strings.Index(before, "stopping")]))
	in.end(ordinal)
	in.waitForPods(strings.Replace(before, "stopping", "new", 1))
	in.start(state, ordinal)
}

// checkUpdateWaitsForFirstPod changes an installation while its first pod is down.
func (in *installation) checkUpdateWaitsForFirstPod(program string, args ...string) {
	in.t.Helper()
	in.report(unready, 0)
	in.run(program, args...)
	must.Equal(in.t, "the pods before the updater runs", in.pods(), "[old old old]")

	probe := in.startUpdater()
	in.restart("stopping old old", unready)
	cmdtest.Eventually(in.t, "503 waiting for the pod harepost-0", probe)
	must.Equal(in.t, "the pods while the first is down", in.pods(), "[new old old]")

	in.report(ready, 0)
	in.restart("new old stopping", unready)
	cmdtest.Eventually(in.t, "503 waiting for the pod harepost-2", probe)
	must.Equal(in.t, "the pods while the last is down", in.pods(), "[new old new]")

	in.report(ready, 2)
	in.restart("new stopping new", ready)
	cmdtest.Eventually(in.t, updaterReady, probe)
}

func TestUpdateKeepsMajority(t *testing.T) {
	t.Parallel()
	plane := startControlPlane(t)
	released := harnesstest.ReleasedSource(t, "0.3.0") + "/deploy"
	releasedChart, releasedManifest := released+"/helm/harepost", released+"/kubernetes/cluster.yaml"

	for name, scenario := range map[string]func(t *testing.T, in *installation){
		// Only the feature gate MaxUnavailableStatefulSet, which is off in 1.34, would prevent this.
		"but not without the updater": func(t *testing.T, in *installation) {
			in.install(ready, "helm", "install", "harepost", chart, asCluster, "--set=updater.enabled=false")
			in.report(unready, 0)
			in.run("kubectl", "rollout", "restart", "statefulset/harepost")
			in.waitForPods("old old stopping")

			// The reason for the partition: Helm cannot give an installation the strategy OnDelete.
			onDelete := cmdtest.TempFile(t, "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: harepost}\nspec: {updateStrategy: {type: OnDelete, rollingUpdate: null}}")
			find(t, fmt.Sprint(in.try("kubectl", "apply", "--server-side", "--force-conflicts", "-f", onDelete)), `(only allowed for updateStrategy)`)
		},
		"over the chart of 0.3.0 and back": func(t *testing.T, in *installation) {
			in.install(ready, "helm", "install", "harepost", releasedChart, asCluster)
			in.checkUpdateWaitsForFirstPod("helm", "upgrade", "harepost", chart, "--reuse-values")
			in.run("helm", "rollback", "harepost")
			in.restart("old old stopping", unready)
		},
		"over the manifest of 0.2.0": func(t *testing.T, in *installation) {
			in.install(ready, "kubectl", "apply", "-f", root+"/test/deploy/testdata/0.2.0/cluster.yaml")
			in.checkUpdateWaitsForFirstPod("kubectl", "apply", "-f", manifest)
		},
		"over the manifest of 0.3.0 on the server side": func(t *testing.T, in *installation) {
			in.install(ready, "kubectl", "apply", "--server-side", "-f", releasedManifest)
			in.checkUpdateWaitsForFirstPod("kubectl", "apply", "--server-side", "-f", manifest)
		},
		"after kubectl rollout restart": func(t *testing.T, in *installation) {
			in.install(ready, "kubectl", "apply", "-f", manifest)
			in.checkUpdateWaitsForFirstPod("kubectl", "rollout", "restart", "statefulset/harepost")

			// After the loss of all pods, all return together.
			in.end(0, 1, 2)
			in.waitForPods("new new new")
		},
		"with a broken revision": func(t *testing.T, in *installation) {
			in.install(ready, "helm", "install", "harepost", chart, asCluster)
			probe := in.startUpdater()
			in.run("helm", "upgrade", "harepost", chart, asCluster, "--set=env.HAREPOST_LOG_FORMAT=wrong")
			in.restart("old old stopping", crashing)
			cmdtest.Eventually(t, "503 waiting for the pod harepost-2", probe)
			in.run("helm", "rollback", "harepost")
			in.restart("new new stopping", ready)
			cmdtest.Eventually(t, updaterReady, probe)
		},
		"and repairs pods that all crash": func(t *testing.T, in *installation) {
			in.install(crashing, "helm", "install", "harepost", chart, asCluster, "--set=env.HAREPOST_LOG_FORMAT=wrong")
			in.run("helm", "upgrade", "harepost", chart, asCluster)
			in.startUpdater()
			for _, pods := range []string{"old old stopping", "old stopping new", "stopping new new"} {
				in.restart(pods, unready)
			}
		},
		"and obeys the disruption budget": func(t *testing.T, in *installation) {
			in.install(ready, "kubectl", "apply", "-f", manifest)
			const budget = "/apis/policy/v1/NS/poddisruptionbudgets/harepost"
			in.call("PATCH", budget, `{"spec":{"maxUnavailable":0}}`, nil)
			in.run("kubectl", "rollout", "restart", "statefulset/harepost")
			cmdtest.Eventually(t, "disruption budget", in.startUpdater())
			must.Equal(t, "the pods", in.pods(), "[old old old]")
			in.call("PATCH", budget, `{"spec":{"maxUnavailable":1}}`, nil)
			in.waitForPods("old old stopping")
		},
		"while one node grows to three": func(t *testing.T, in *installation) {
			in.run("helm", "install", "harepost", releasedChart, asCluster, "--set=cluster.nodes=1")
			in.start(ready, 0)
			if err := in.try("helm", "upgrade", "harepost", chart, asCluster); !strings.Contains(fmt.Sprint(err), "upgrade with cluster.nodes=1 first") {
				t.Fatalf("growing from the released chart: %v", err)
			}
			in.run("helm", "upgrade", "harepost", chart, asCluster, "--set=cluster.nodes=1")
			in.restart("stopping", ready)
			// The controller makes a revision current once all pods have it and are ready.
			cmdtest.Eventually(t, "true", func() string {
				status := in.statefulSet().Status
				return fmt.Sprint(status.CurrentRevision == status.UpdateRevision)
			})

			in.run("helm", "upgrade", "harepost", chart, asCluster)
			in.waitForPods("old old old")
			in.start(crashing, 1, 2) // see TestFurtherPodsOfClusterOfOneExit
			probe := in.startUpdater()
			in.restart("old old stopping", ready)
			in.restart("old stopping new", ready)
			in.restart("stopping new new", ready)
			cmdtest.Eventually(t, updaterReady, probe)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, plane.newInstallation(t))
		})
	}
}

// Such a pod has --bootstrap-expect 1, and would found its own cluster while the first is down.
func TestFurtherPodsOfClusterOfOneExit(t *testing.T) {
	t.Parallel()
	set := render(t, asCluster, "--set=cluster.nodes=1")["StatefulSet"]
	n := newNamespace(t)
	n.createNodeCertificates()
	p := n.start(harness.Command{Args: set.Spec.Template.Spec.Containers[0].Args, Env: n.environment("harepost-1", set)})
	must.NoError(t, p.Wait(cmdtest.Context(t)))
	find(t, p.Stderr.String(), `(is the certificate of node harepost-0)`)

	// The claim remains usable.
	n.growCluster()
}
