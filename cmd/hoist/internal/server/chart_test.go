package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// chartPod holds the parts of the chart's pod template that the tests inspect. A field of type any shows whether a value is a string.
type chartPod struct {
	Metadata struct{ Labels, Annotations map[string]any }
	Spec     struct {
		ServiceAccountName string `yaml:"serviceAccountName"`
		GracePeriod        int    `yaml:"terminationGracePeriodSeconds"`
		Volumes            []map[string]any
		Containers         []struct {
			Image          string
			Env            []map[string]any
			EnvFrom        []map[string]any `yaml:"envFrom"`
			ReadinessProbe map[string]any   `yaml:"readinessProbe"`
			LivenessProbe  map[string]any   `yaml:"livenessProbe"`
		}
	}
}

func runHelmTemplate(t *testing.T, release, values string, args ...string) (string, error) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not on the PATH; CONTRIBUTING.md says how to get it")
	}
	// The Secrets exist, because generating certificates is slow.
	out, err := exec.Command("helm",
		append([]string{"template", release, "../../../../deploy/helm/hoist", "-f", writeTempFile(t, "values.yaml", values),
			"--set", "tls.existingSecret=tls"}, args...)...).CombinedOutput()
	return string(out), err
}

func renderPod(t *testing.T, release, values string) chartPod {
	out, err := runHelmTemplate(t, release, values, "--show-only", "templates/statefulset.yaml")
	require.NoError(t, err, out)
	var statefulSet struct{ Spec struct{ Template chartPod } }
	require.NoError(t, yaml.Unmarshal([]byte(out[strings.LastIndex(out, "\n---\n"):]), &statefulSet))
	return statefulSet.Spec.Template
}

// expandVariables expands the container's variables as the kubelet does.
func (p chartPod) expandVariables(t *testing.T, podIP string) map[string]string {
	env := map[string]string{}
	for _, variable := range p.Spec.Containers[0].Env {
		name := variable["name"].(string)
		require.NotContains(t, env, name)
		value := map[string]string{"POD_IP": podIP, "POD_NAME": "flags-hoist-0"}[name]
		if variable["valueFrom"] == nil {
			value = variable["value"].(string)
		}
		for earlier, replacement := range env {
			value = strings.ReplaceAll(value, "$("+earlier+")", replacement)
		}
		env[name] = value
	}
	return env
}

func TestChart_VariablesAreValidSettingsInBothIPFamilies(t *testing.T) {
	isolateConfig(t)
	pod := renderPod(t, "flags", "{drainSeconds: 40, caBundle: {secret: corporate, key: bundle.pem}, secretsKey: {existingSecret: keys}}")
	require.Contains(t, pod.Spec.Volumes, map[string]any{
		"name": "secrets-key", "secret": map[string]any{"secretName": "keys", "defaultMode": 0o440},
	})
	require.Equal(t, 100, pod.Spec.GracePeriod)
	require.Contains(t, pod.Spec.Volumes, map[string]any{"name": "ca-bundle",
		"secret": map[string]any{"secretName": "corporate", "items": []any{map[string]any{"key": "bundle.pem", "path": "ca.crt"}}}})
	in := createCertificates(t, "localhost")
	mounts := strings.NewReplacer("/etc/hoist/tls/tls.crt", in("localhost.pem"), "/etc/hoist/tls/tls.key", in("localhost.key"),
		"/etc/hoist/ca-bundle/ca.crt", in("ca.pem"), "/etc/hoist/gossip/key", writeTempFile(t, "key", strings.Repeat("ab", 32)),
		"/etc/hoist/secrets-key/key", writeTempFile(t, "secrets.key", strings.Repeat("cd", 32)))
	for _, ip := range []string{"10.244.0.5", "fd00:10:244::5"} {
		for name, value := range pod.expandVariables(t, ip) {
			hoisttest.Setenv(t, name, mounts.Replace(value))
		}
		checked := mustRun(t, "config", "check")
		require.Regexp(t, `drain_time +40s`, checked)
		require.Regexp(t, `secrets_key_file +\S+secrets.key`, checked)
		require.Regexp(t, `outbound_ca_file +\S+ca.pem`, checked)
		require.Contains(t, hoisttest.Getenv(t, "HOIST_SERVER__PEER"), ip)
	}
}

func TestChart_LabelsAreValidForAnyImageReference(t *testing.T) {
	digest := "sha256:" + strings.Repeat("ab", 32)
	longTag := "_" + strings.Repeat("x", 61) + "-suffix"
	for values, image := range map[string]string{
		"{tag: 'v1.2.3@" + digest + "'}":          "hoist:v1.2.3@" + digest,
		"{tag: v1.2.3, digest: '" + digest + "'}": "hoist:v1.2.3@" + digest,
		"{tag: " + longTag + "}":                  "hoist:" + longTag,
		"{tag: 20260131}":                         "hoist:20260131",
	} {
		pod := renderPod(t, "no", "{image: "+values+"}")
		require.Equal(t, image, pod.Spec.Containers[0].Image)
		for name, value := range pod.Metadata.Labels {
			require.Empty(t, content.IsLabelValue(value.(string)), name)
		}
	}
}

func TestChart_PassesVariablesAndIdentityToThePod(t *testing.T) {
	pod := renderPod(t, "my.flags", `
drainSeconds: 0
extraEnv:
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  - {name: HOIST_SERVER__NODE_NAME, value: eu-$(POD_NAME)}
  - {name: AWS_ACCOUNT_ID, value: 111122223333}
envFrom: [{secretRef: {name: s3}}]
podAnnotations: {prometheus.io/port: 7700}
podLabels: {team: 7, app.kubernetes.io/name: other}
serviceAccount: {create: true}
settings: {tls_client_ca_file: /etc/hoist/tls/ca.crt}
tls: {clientSecret: probe}
`)
	env, container := pod.expandVariables(t, "::1"), pod.Spec.Containers[0]
	require.Subset(t, env, map[string]string{"HOIST_SERVER__NODE_NAME": "eu-flags-hoist-0", "HOIST_SERVER__PEER": "[::1]:7701",
		"AWS_ACCOUNT_ID": "111122223333", "HOIST_CERT_FILE": "/etc/hoist/client/tls.crt"})
	require.NotContains(t, env, "HOIST_SERVER__DRAIN_TIME", "it is not configured")
	require.NotContains(t, env, "HOIST_SERVER__SECRETS_KEY_FILE", "likewise")
	require.Len(t, container.EnvFrom, 1)
	require.Equal(t, "7700", pod.Metadata.Annotations["prometheus.io/port"])
	require.Subset(t, pod.Metadata.Labels, map[string]any{"team": "7", "app.kubernetes.io/name": "hoist"})
	require.Equal(t, "my-flags-hoist", pod.Spec.ServiceAccountName)
	require.Contains(t, container.ReadinessProbe, "exec")
	require.Contains(t, container.LivenessProbe, "tcpSocket")
}

func TestChart_RejectsUnusableValues(t *testing.T) {
	const edge = "enabled: true, tokenSecret: a, environments: [dev]"
	for values, message := range map[string]string{
		"drainSeconds: 15s":                     `invalid drainSeconds "15s"`,
		"settings: {drain_time: 15s}":           "set drainSeconds",
		"settings: {tls_client_ca_file: /ca}":   "requires tls.clientSecret",
		"caBundle: {secret: a, configMap: b}":   "mutually exclusive",
		"serviceAccount: {annotations: {a: b}}": "requires serviceAccount.create",
		"replica: 5":                            "replica",
		"replicas: many":                        "replicas",
		"settings: {bakup_dir: /backups}":       "bakup_dir",
		"tls: {enable: false}":                  "enable",
		"extraEnv: {A: b}":                      "invalid extraEnv",
		"image: {digest: 4f1c}":                 `invalid image.digest "4f1c"`,
		"image: {tag: v1@a, digest: b}":         "different digests",

		"recovery: {enable: true}":                 "enable",
		"{replicas: 0, recovery: {enabled: true}}": "recovery.enabled requires servers",
		"edge: {enabled: true}":                    "requires edge.tokenSecret",
		"edge: {enabled: true, tokenSecret: a}":    "requires edge.environments",
		"edge: {standalone: true}":                 "requires edge.enabled=true and edge.upstream.urls",
		"edge: {storage: {sise: 1Gi}}":             "sise",

		"edge: {" + edge + ", upstream: {urls: ['http://a']}}":       "expected https://",
		"edge: {" + edge + ", extraArgs: [--tls-client-ca-file=ca]}": "the probes have no client certificate",
	} {
		out, err := runHelmTemplate(t, "flags", values)
		require.Error(t, err, values)
		require.Contains(t, out, message)
	}
}

func TestChart_SchemaListsAllSettings(t *testing.T) {
	data, err := os.ReadFile("../../../../deploy/helm/hoist/values.schema.json")
	require.NoError(t, err)
	var schema struct {
		Properties map[string]struct{ Properties map[string]any }
	}
	require.NoError(t, json.Unmarshal(data, &schema))
	var settings []string
	for _, o := range serverOptions() {
		settings = append(settings, o.key)
	}
	require.ElementsMatch(t, settings, slices.Collect(maps.Keys(schema.Properties["settings"].Properties)),
		"add each setting to values.schema.json")
}

// startKubernetesMock serves an API with a StatefulSet of five servers, and returns the path of its kubeconfig.
func startKubernetesMock(t *testing.T) string {
	resources := func(version string, kinds ...string) string {
		for i, kind := range kinds {
			kinds[i] = fmt.Sprintf(`{"name": "%ss", "kind": %q, "namespaced": true}`, strings.ToLower(kind), kind)
		}
		return fmt.Sprintf(`{"kind": "APIResourceList", "groupVersion": %q, "resources": [%s]}`, version, strings.Join(kinds, ","))
	}
	responses := map[string]string{
		"/version": `{"major": "1", "minor": "31", "gitVersion": "v1.31.0"}`,
		"/api":     `{"kind": "APIVersions", "versions": ["v1"]}`,
		"/apis": `{"kind": "APIGroupList", "groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]},
			{"name": "policy", "versions": [{"groupVersion": "policy/v1", "version": "v1"}]}]}`,
		"/api/v1":         resources("v1", "ConfigMap", "Secret", "Service"),
		"/apis/apps/v1":   resources("apps/v1", "StatefulSet"),
		"/apis/policy/v1": resources("policy/v1", "PodDisruptionBudget"),
		"/apis/apps/v1/namespaces/default/statefulsets/flags-hoist": `{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"metadata": {"name": "flags-hoist"}, "spec": {"replicas": 5,
			"volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": "10Gi"}}}}]}}`,
		"/apis/apps/v1/namespaces/default/statefulsets/flags-hoist-edge": `{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"metadata": {"name": "flags-hoist-edge"}, "spec": {"replicas": 2,
			"volumeClaimTemplates": [{"spec": {"resources": {"requests": {"storage": "1Gi"}}}}]}}`,
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if response, ok := responses[r.URL.Path]; ok {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, response)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(api.Close)
	config := writeTempFile(t, "kubeconfig", `{current-context: c, contexts: [{name: c, context: {cluster: c, namespace: default}}],
clusters: [{name: c, cluster: {server: "`+api.URL+`"}}]}`)
	t.Setenv("KUBECACHEDIR", t.TempDir())
	return config
}

func TestChart_RejectsUnsafeUpgrades(t *testing.T) {
	config := startKubernetesMock(t)
	for values, message := range map[string]string{
		"replicas: 0": "",
		"replicas: 3": "run hoist cluster remove flags-hoist-4, set replicas=4",
		"replicas: 4": "",
		"replicas: 7": "",

		"replicas: 5, storage: {size: 10240Mi}": "",
		"replicas: 5, storage: {size: 20Gi}":    "expand each claim, run kubectl delete statefulset flags-hoist --cascade=orphan",

		"replicas: 5, edge: {enabled: true, environments: [dev], tokenSecret: a}":                       "",
		"replicas: 5, edge: {enabled: true, environments: [dev], tokenSecret: a, storage: {size: 2Gi}}": "edge.storage.size cannot",

		"replicas: 5, edge: {enabled: true, standalone: true, upstream: {urls: ['https://a']}}": "would delete the servers",
	} {
		out, err := runHelmTemplate(t, "flags", "{gossip: {existingSecret: key}, "+values+"}",
			"--dry-run=server", "--kubeconfig", config, "--disable-openapi-validation", "--take-ownership")
		require.Equal(t, message != "", err != nil, "%s: %s", values, out)
		require.Contains(t, out, message)
	}
}

func TestChart_ScrapesAMetricsPortThatNoServicePublishes(t *testing.T) {
	const monitored = "serviceMonitor: {enabled: true}\n" +
		"edge: {enabled: true, tokenSecret: t, environments: [dev], tls: {existingSecret: e}}\n"
	for _, values := range []string{"", "metricsPort: null"} { // null removes the default, as --reuse-values does
		out, err := runHelmTemplate(t, "flags", monitored+values)
		require.NoError(t, err, out)
		require.Contains(t, out, `{name: HOIST_SERVER__METRICS_HTTP, value: "0.0.0.0:7703"}`)
		require.Contains(t, out, "--metrics-http=0.0.0.0:7703")
		require.Equal(t, 2, strings.Count(out, `replacement: "${1}:7703"`))
		require.NotContains(t, out, " port: 7703")
	}
	out, err := runHelmTemplate(t, "flags", monitored+"metricsPort: 0")
	require.NoError(t, err, out)
	require.NotRegexp(t, "METRICS_HTTP|metrics-http|relabelings", out)
}

func TestChart_SetsBehindProxyOnlyWithoutTLS(t *testing.T) {
	require.Equal(t, "true", renderPod(t, "flags", "tls: {enabled: false}").expandVariables(t, "::1")["HOIST_SERVER__BEHIND_PROXY"])
	require.NotContains(t, renderPod(t, "flags", "{}").expandVariables(t, "::1"), "HOIST_SERVER__BEHIND_PROXY")
}
