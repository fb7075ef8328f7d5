package server

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
)

func TestResolveProfile_FollowsCPUQuota(t *testing.T) {
	const groups, v2, v1 = "proc/self/cgroup", "sys/fs/cgroup/", "sys/fs/cgroup/cpu/"
	for name, c := range map[string]struct {
		setting string
		files   map[string]string
		want    cluster.Profile
		logged  string
	}{
		"no cgroups": {"auto", nil, cluster.ProfileLAN, ""},
		"no quota":   {"auto", map[string]string{groups: "0::/\n", v2 + "cpu.max": "max 100000\n"}, cluster.ProfileLAN, ""},
		"one core":   {"auto", map[string]string{groups: "0::/\n", v2 + "cpu.max": "50000 50000\n"}, cluster.ProfileLAN, ""},
		"container":  {"auto", map[string]string{groups: "0::/\n", v2 + "cpu.max": "20000 100000\n"}, cluster.ProfileWAN, "cores=0.2"},
		"explicit":   {"lan", map[string]string{groups: "0::/\n", v2 + "cpu.max": "20000 100000\n"}, cluster.ProfileLAN, ""},
		"malformed":  {"auto", map[string]string{groups: "0::/\n", v2 + "cpu.max": "20000\n"}, cluster.ProfileLAN, "invalid CPU quota"},
		"ancestor": {"auto", map[string]string{groups: "0::/pod/app\n", v2 + "pod/app/cpu.max": "200000 100000\n",
			v2 + "pod/cpu.max": "50000 100000\n"}, cluster.ProfileWAN, "cores=0.5"},
		"v1 mounted at the top": {"auto", map[string]string{groups: "4:cpuset:/x\n3:cpu,cpuacct:/docker/abc\n0::/\n",
			v1 + "cpu.cfs_quota_us": "30000\n", v1 + "cpu.cfs_period_us": "100000\n"}, cluster.ProfileWAN, "cores=0.3"},
		"v1 without quota": {"auto", map[string]string{groups: "4:cpuset:/x\n1:cpu:/\n", v1 + "cpu.cfs_quota_us": "-1\n",
			v1 + "cpu.cfs_period_us": "100000\n", v2 + "x/cpu.max": "1000 100000\n"}, cluster.ProfileLAN, ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := fstest.MapFS{}
			for path, text := range c.files {
				root[path] = &fstest.MapFile{Data: []byte(text)}
			}
			var log bytes.Buffer
			require.Equal(t, c.want, resolveProfile(c.setting, root, slog.New(slog.NewTextHandler(&log, nil))))
			require.Contains(t, log.String(), c.logged)
			require.Equal(t, c.logged == "", log.Len() == 0)
		})
	}
}
