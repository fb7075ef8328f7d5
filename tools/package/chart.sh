#!/usr/bin/env bash
# Lints the chart, renders it with different values, and checks the results against the schemas of several releases of Kubernetes: make chart.
set -eu
cd "$(dirname "$0")/../.."
helm=$1 python=$PWD/bin/kubernetes-validate chart=deploy/helm/hoist
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tools/cached.sh bin/kubernetes-validate venv kubernetes-validate==1.37.0

"$helm" lint --strict --quiet "$chart"
n=0
edge='edge.enabled=true,edge.tokenSecret=edge,edge.environments={production}'
while read -r values; do
	n=$((n + 1))
	mkdir "$work/$n"
	"$helm" template flags "$chart" --namespace production --kube-version 1.31 ${values:+--set "$values"} >"$work/$n.yaml"
	# One file for each object. The schemas of Kubernetes do not have ServiceMonitor, which belongs to the Prometheus operator.
	csplit --quiet --elide-empty-files --prefix "$work/$n/" --suffix-format %02d.yaml "$work/$n.yaml" '/^---$/' '{*}'
	grep -L -e '^kind: [A-Z]' "$work/$n"/*.yaml | xargs -r rm
	grep -l -e '^kind: ServiceMonitor$' "$work/$n"/*.yaml | xargs -r rm
	for release in 1.25 1.31 1.37; do
		"$python/bin/kubernetes-validate" --quiet --strict --kubernetes-version "$release" "$work/$n"/*.yaml
	done
	echo "ok ${values:-default values}"
done <<VALUES

tls.enabled=false,replicas=5,storage.className=fast,settings.log_level=debug,podAnnotations.a=b,nodeSelector.disk=ssd,priorityClassName=high,$edge
replicas=1,recovery.enabled=true,tls.existingSecret=mine,gossip.existingSecret=mine,serviceMonitor.enabled=true,serviceMonitor.labels.a=b,$edge
serviceAccount.create=true,caBundle.configMap=ca,tls.clientSecret=client,extraEnv[0].name=A,extraEnv[0].value=1,envFrom[0].secretRef.name=s3
VALUES
