package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

func TestComposeFile_FollowsRunbooks_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster of processes")
	}
	t.Parallel()
	data, err := os.ReadFile("../../../../deploy/compose/compose.yaml")
	require.NoError(t, err)
	var file struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Volumes     []yaml.Node
		}
	}
	require.NoError(t, yaml.Unmarshal(data, &file))

	addresses, err := freeport.Addresses(10)
	require.NoError(t, err)
	dir := t.TempDir()
	replacements := []string{"edge:7710", addresses[9], "127.0.0.1:7700", addresses[0],
		"/run/secrets/gossip_key", hoisttest.WriteTempFile(t, "gossip.key", strings.Repeat("0f", 32))}
	for _, host := range []string{"node-1", "node-2", "node-3", "edge"} {
		replacements = append(replacements, host+":7703", "127.0.0.1:0")
	}
	for n, address := range addresses[:9] {
		replacements = append(replacements, fmt.Sprintf("node-%d:770%d", n/3+1, n%3), address)
	}
	mounted := func(name string) string { // the folder that a service sees as /etc/hoist
		var mount struct{ Volume struct{ Subpath string } }
		if node := file.Services[name].Volumes[0]; node.Kind == yaml.MappingNode {
			require.NoError(t, node.Decode(&mount))
		}
		return filepath.Join(dir, "volume", mount.Volume.Subpath)
	}
	service := func(name string, args ...string) container {
		require.Contains(t, file.Services, name)
		c := container{args: args, dataDir: filepath.Join(dir, name)}
		folders := []string{"/var/lib/hoist", c.dataDir, "/etc/hoist", mounted(name)}
		c.localize = strings.NewReplacer(append(folders, replacements...)...).Replace
		c.env = []string{
			"HOIST_SERVER__DATA_DIR=" + c.dataDir,
			"HOIST_SERVER__NODE_NAME=" + name,
		} // as the image and the host name set them
		for variable, value := range file.Services[name].Environment {
			c.env = append(c.env, variable+"="+c.localize(value))
		}
		return c
	}
	service("certificates").run(t, file.Services["certificates"].Command...)
	for _, name := range []string{"node-1", "node-2", "node-3", "edge"} {
		visible, err := fs.Glob(os.DirFS(mounted(name)), "*")
		require.NoError(t, err)
		require.ElementsMatch(t, []string{"ca.pem", name + ".pem", name + ".key"}, visible)
	}

	offline := documented(t, "docker compose run --rm node-1 ")
	require.Len(t, offline, 3)
	installation{
		servers:      []container{service("node-1", "server"), service("node-2", "server"), service("node-3", "server")},
		doctor:       service("node-1", offline[0]...),
		preview:      service("node-1", offline[1]...),
		recovery:     service("node-1", append(offline[2], "--yes")...), // an operator confirms at the terminal
		recoverToken: documented(t, "docker compose exec node-1 hoist token recover ")[0],
		edge: func(token string) (container, []string) {
			edge := service("edge", file.Services["edge"].Command...)
			edge.env = append(edge.env, "HOIST_TOKEN="+token)
			return edge, nil
		},
	}.followRunbooks(t)
}
