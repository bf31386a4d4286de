#!/bin/sh
# Generates the plain Kubernetes manifests from the Helm chart, and copies the alerts, the dashboard
# and the default values into the chart's files, which are all that a template can read.
# `tools/manifests.sh DIR` writes below DIR instead of deploy.
set -eu
cd "$(dirname "$0")/../deploy"

out=${1:-.}
files=$out/helm/harepost/files
mkdir -p "$out/kubernetes" "$files"
cp prometheus/rules.yml grafana/dashboard.json "$files"
{
	echo '# Generated from values.yaml by `make manifests`.'
	sed -e '/^ *#/d' -e '/^$/d' helm/harepost/values.yaml
} >"$files/defaults.yaml"

# render FILE [FLAG...] writes the comment on standard input, and the objects without Helm's marks.
render() {
	file=$out/kubernetes/$1
	shift
	objects=$(helm template harepost helm/harepost --kube-version 1.27.0 --set image.tag=latest,serviceAccount.create=false "$@")
	{
		cat
		echo '#'
		echo '# Generated from deploy/helm/harepost by `make manifests`. Edit only a copy.'
		printf '%s\n' "$objects" | sed -e 1d -e '/^$/d' -e '/^# Source: /d' \
			-e '/helm\.sh\/chart:/d' -e '/app\.kubernetes\.io\/managed-by:/d' -e '/app\.kubernetes\.io\/instance:/d' \
			-e '/^ *annotations: {checksum\/statefulset:/d' -e 's/name: "\([A-Z_]*\)"/name: \1/' \
			-e 's/image: harepost:latest$/& # replace with your image, pinned by digest/'
	} >"$file"
}

render harepost.yaml <<'END'
# One server with one disk.
#
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/harepost.yaml
END

render cluster.yaml --set cluster.enabled=true <<'END'
# Three nodes, each with its own disk. The cluster tolerates the loss of any one.
#
#	harepost cluster certs --out certs --node harepost-0 --node harepost-1 --node harepost-2
#	mv certs/ca-key.pem somewhere-safe/
#	kubectl create secret generic harepost-nodes --from-file=certs
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24) \
#	  --from-literal=join-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/cluster.yaml
#	kubectl rollout status deployment/harepost-updater
#
# Name your image in two places: the updater, which restarts the pods after a change, needs it too.
# Clients use the service harepost. Every node accepts every request.
END
