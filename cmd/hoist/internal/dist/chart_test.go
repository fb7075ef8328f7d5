package main

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// chartObject holds the fields that the tests read, of all kinds of objects. It is decoded from JSON, which ignores the case of names.
type chartObject struct {
	Kind     string
	Metadata struct {
		Name        string
		Annotations map[string]string
	}
	Data json.RawMessage
	Spec struct {
		Suspend     bool
		Template    podTemplate
		JobTemplate struct {
			Spec struct {
				BackoffLimit *int
				Template     podTemplate
			}
		}
	}
}

type podTemplate struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		RestartPolicy string
		Containers    []struct {
			Args []string
			Env  []struct {
				Name, Value string
				ValueFrom   struct {
					FieldRef     struct{ FieldPath string }
					SecretKeyRef struct{ Name, Key string }
				}
			}
			VolumeMounts []struct{ Name, MountPath string }
		}
		Volumes []struct {
			Name                  string
			PersistentVolumeClaim struct{ ClaimName string }
			ConfigMap             struct{ Name string }
			Secret                struct {
				SecretName string
				Items      []struct{ Key, Path string }
			}
		}
	}
}

// renderChart returns the objects of the release "flags" by kind and name, such as Secret/flags-hoist-tls.
func renderChart(t *testing.T, values string) map[string]chartObject {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not on the PATH; CONTRIBUTING.md says how to get it")
	}
	var stderr strings.Builder
	helm := exec.Command("helm", "template", "flags", "../../../../deploy/helm/hoist", "--namespace", "default", "-f", "-")
	helm.Stdin, helm.Stderr = strings.NewReader(values), &stderr
	out, err := helm.Output()
	require.NoError(t, err, "%s", &stderr)
	objects := map[string]chartObject{}
	for document := range strings.SplitSeq(string(out), "\n---\n") {
		var fields any
		require.NoError(t, yaml.Unmarshal([]byte(document), &fields))
		encoded, err := json.Marshal(fields)
		require.NoError(t, err)
		var o chartObject
		require.NoError(t, json.Unmarshal(encoded, &o))
		objects[o.Kind+"/"+o.Metadata.Name] = o
	}
	return objects
}

// localKubelet turns the pods of a rendered chart into containers.
type localKubelet struct {
	objects   map[string]chartObject
	claimsDir string
	dns       []string          // pairs of an address in the Kubernetes cluster and its local address
	secretEnv map[string]string // the values of the Secrets that an operator creates, by NAME/KEY
}

// files returns the content of a ConfigMap or a Secret.
func (k *localKubelet) files(t *testing.T, object string) (files map[string][]byte) {
	require.Contains(t, k.objects, object)
	if k.objects[object].Kind == "Secret" {
		require.NoError(t, json.Unmarshal(k.objects[object].Data, &files))
		return files
	}
	var plain map[string]string
	require.NoError(t, json.Unmarshal(k.objects[object].Data, &plain))
	files = map[string][]byte{}
	for name, content := range plain {
		files[name] = []byte(content)
	}
	return files
}

// mountVolumes returns the directory of each volume of a pod.
func (k *localKubelet) mountVolumes(t *testing.T, pod podTemplate, podName string) map[string]string {
	dirs := map[string]string{"data": filepath.Join(k.claimsDir, "data-"+podName)} // the claim of a StatefulSet's pod
	for _, volume := range pod.Spec.Volumes {
		if claim := volume.PersistentVolumeClaim.ClaimName; claim != "" {
			dirs[volume.Name] = filepath.Join(k.claimsDir, claim)
			continue
		}
		object := "Secret/" + volume.Secret.SecretName
		if volume.ConfigMap.Name != "" {
			object = "ConfigMap/" + volume.ConfigMap.Name
		}
		files := k.files(t, object)
		if len(volume.Secret.Items) > 0 {
			selected := map[string][]byte{}
			for _, item := range volume.Secret.Items {
				selected[item.Path] = files[item.Key]
			}
			files = selected
		}
		dirs[volume.Name] = t.TempDir()
		for name, content := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dirs[volume.Name], name), content, 0o600))
		}
	}
	return dirs
}

// container returns the container of a pod. addresses replace its API, peer and gossip ports.
func (k *localKubelet) container(t *testing.T, pod podTemplate, podName string, addresses []string) container {
	require.Len(t, pod.Spec.Containers, 1, podName)
	spec, dirs := pod.Spec.Containers[0], k.mountVolumes(t, pod, podName)
	replacements := append([]string{"0.0.0.0:7700", addresses[0], "127.0.0.1:7700", addresses[0], "0.0.0.0:7710", addresses[0],
		"[127.0.0.1]:7701", addresses[1], "[127.0.0.1]:7702", addresses[2], "0.0.0.0:7703", "127.0.0.1:0"}, k.dns...)
	for _, mount := range spec.VolumeMounts {
		require.Contains(t, dirs, mount.Name)
		replacements = append(replacements, mount.MountPath, dirs[mount.Name])
	}
	c := container{args: spec.Args, dataDir: dirs["data"], localize: strings.NewReplacer(replacements...).Replace}
	fields := map[string]string{"metadata.name": podName, "status.podIP": "127.0.0.1"}
	var earlier []string
	for _, variable := range spec.Env {
		from := variable.ValueFrom
		value := cmp.Or(fields[from.FieldRef.FieldPath], k.secretEnv[from.SecretKeyRef.Name+"/"+from.SecretKeyRef.Key],
			strings.NewReplacer(earlier...).Replace(variable.Value))
		earlier = append(earlier, "$("+variable.Name+")", value)
		c.env = append(c.env, variable.Name+"="+c.localize(value))
	}
	return c
}

func TestChart_FollowsRunbooks_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster of processes")
	}
	t.Parallel()
	addresses, err := freeport.Addresses(15)
	require.NoError(t, err)
	k := &localKubelet{claimsDir: t.TempDir(), dns: []string{"flags-hoist.default.svc:7700", addresses[0]}, objects: renderChart(t,
		"{drainSeconds: 0, recovery: {enabled: true}, edge: {enabled: true, environments: [production], tokenSecret: edge}}")}
	for n, address := range addresses[:9] {
		k.dns = append(k.dns, fmt.Sprintf("flags-hoist-%d.flags-hoist-servers.default.svc:770%d", n/3, n%3), address)
	}
	// The processes connect to 127.0.0.1, so they do not verify these names.
	for _, service := range []string{"flags-hoist", "flags-hoist-edge"} {
		files := k.files(t, "Secret/"+service+"-tls")
		pair, err := tls.X509KeyPair(files["tls.crt"], files["tls.key"])
		require.NoError(t, err)
		require.NoError(t, pair.Leaf.VerifyHostname(service+".default.svc"))
	}
	job := func(name string) container { // its pod has another name and address than the server's
		name = "flags-hoist-" + name + "-0"
		require.Equal(t, [][]string{{"--from=cronjob/" + name}}, documented(t, "kubectl create job "+name+" "))
		return k.container(t, k.objects["CronJob/"+name].Spec.JobTemplate.Spec.Template, name+"-x7k2p", addresses[9:])
	}
	i := installation{
		doctor: job("doctor"), preview: job("preview"), recovery: job("recover"),
		recoverToken: documented(t, "kubectl exec flags-hoist-0 -- hoist token recover ")[0],
		edge: func(token string) (container, []string) {
			k.secretEnv = map[string]string{"edge/token": token}
			edge := k.container(t, k.objects["StatefulSet/flags-hoist-edge"].Spec.Template, "flags-hoist-edge-0", addresses[12:])
			require.NoFileExists(t, edge.localize("/etc/hoist/upstream/tls.key"), "an edge must not have the servers' key")
			return edge, []string{"--addr", "https://" + addresses[12], "--ca-file", "/etc/hoist/tls/ca.crt"}
		},
	}
	for n := range 3 {
		pod := k.objects["StatefulSet/flags-hoist"].Spec.Template
		i.servers = append(i.servers, k.container(t, pod, fmt.Sprint("flags-hoist-", n), addresses[3*n:]))
	}
	i.followRunbooks(t)
}

// Upgrades, rollbacks and GitOps tools only apply rendered objects and run hooks, so none of them can start a Job.
func TestChart_RendersNothingThatStartsAJob_Long(t *testing.T) {
	const secrets = "tls: {existingSecret: tls}, gossip: {existingSecret: gossip}"
	without, with := renderChart(t, "{"+secrets+"}"), renderChart(t, "{recovery: {enabled: true}, "+secrets+"}")
	for name, o := range without {
		require.NotContains(t, []string{"Job", "CronJob", "Pod"}, o.Kind)
		require.Equal(t, o, with[name], "installing the Jobs restarts no server")
		delete(with, name)
	}
	require.Len(t, with, 3*3)
	for name, o := range with {
		job := o.Spec.JobTemplate.Spec
		require.Equal(t, "CronJob", o.Kind)
		require.True(t, o.Spec.Suspend, name)
		require.Empty(t, o.Metadata.Annotations, name)
		require.Equal(t, new(0), job.BackoffLimit, name)
		require.Equal(t, "Never", job.Template.Spec.RestartPolicy, name)
		require.Equal(t, "hoist-recovery", job.Template.Metadata.Labels["app.kubernetes.io/name"], "no Service selects %s", name)
		require.Equal(t, "data-flags-hoist-"+name[len(name)-1:], job.Template.Spec.Volumes[0].PersistentVolumeClaim.ClaimName)
	}
}

func TestChart_ConnectsEdgesToTheirUpstream_Long(t *testing.T) {
	const edge = "enabled: true, environments: [a, b], tokenSecret: edge, tls: {enabled: false}"
	const common = "edge --http=0.0.0.0:7710 --metrics-http=0.0.0.0:7703 " +
		"--data-dir=/var/lib/hoist --upstream=%s --env=a,b --drain-time=15s %s"
	const service = "://flags-hoist.default.svc:7700"
	for values, args := range map[string]string{
		"{tls: {enabled: false}, edge: {" + edge + "}}": fmt.Sprintf(common, "http"+service, "--insecure-token --behind-proxy"),
		"{tls: {existingSecret: tls, clientSecret: client}, edge: {" + edge + "}}": fmt.Sprintf(common, "https"+service,
			"--ca-file=/etc/hoist/upstream/ca.crt --cert-file=/etc/hoist/client/tls.crt --key-file=/etc/hoist/client/tls.key --behind-proxy"),
		"edge: {standalone: true, upstream: {urls: ['https://x', 'https://y']}, extraArgs: [--tenant=acme], " + edge + "}": fmt.Sprintf(
			common, "https://x,https://y", "--behind-proxy --tenant=acme"),
	} {
		objects := renderChart(t, values)
		require.Equal(t, strings.Fields(args), objects["StatefulSet/flags-hoist-edge"].Spec.Template.Spec.Containers[0].Args)
		if slices.Contains(strings.Fields(args), "--tenant=acme") {
			require.Len(t, objects, 3, "standalone edges have a StatefulSet, a Service and a disruption budget")
		}
	}
}
