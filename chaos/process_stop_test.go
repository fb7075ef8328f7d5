package chaos_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster/clustertest"
)

// runCLI runs a hoist command whose arguments have no spaces, and returns its output.
func runCLI(t *testing.T, address, arguments string) (string, error) {
	c := exec.CommandContext(t.Context(), hoistBinary(t), append(strings.Fields(arguments), "--addr", address)...)
	c.Env = []string{"HOME=" + t.TempDir()}
	output, err := c.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func mustRunCLI(t *testing.T, address, arguments string) string {
	t.Helper()
	output, err := runCLI(t, address, arguments)
	require.NoError(t, err, "hoist %s: %s", arguments, output)
	return output
}

// startBalancer starts a TCP load balancer that sends each connection to the next server. Servers that are cut off pass /readyz, so it
// needs no health check.
func startBalancer(t *testing.T, w *chaos.Processes) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for i, nodes := 0, w.Nodes(); ; i++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", strings.TrimPrefix(w.Address(nodes[i%len(nodes)]), "http://"))
			if err != nil {
				client.Close()
				continue
			}
			go func() { io.Copy(server, client); server.Close() }()
			go func() { io.Copy(client, server); client.Close() }()
		}
	}()
	return listener.Addr().String()
}

func TestProcesses_KillsGetThroughOneAddress_Long(t *testing.T) {
	t.Parallel()
	refuse := chaos.Line{Refuse: true, DialOnly: true, Only: clustertest.Raft}
	for name, c := range map[string]struct{ outgoing, incoming chaos.Line }{
		"follower cannot dial":      {outgoing: refuse},
		"follower cannot be dialed": {incoming: refuse},
		"follower is isolated":      {chaos.Line{Cut: true}, chaos.Line{Cut: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startProcessCluster(t, chaos.NewHistory(time.Now()), chaos.ProcessConfig{Binary: hoistBinary(t)})
			transferLeadershipTo(t, w, "n1")
			balancer, isSuspect := startBalancer(t, w), c.incoming != chaos.Line{}
			const kills = 10
			for i := range kills {
				mustRunCLI(t, balancer, fmt.Sprintf("flag create f%d --default on --enabled", i))
			}
			for _, other := range []string{"n1", "n2"} {
				require.NoError(t, errors.Join(w.Line("n3", other, c.outgoing), w.Line(other, "n3", c.incoming)))
			}
			for _, node := range w.Nodes() {
				require.Eventually(t, func() bool {
					members, _ := runCLI(t, w.Address(node), "cluster members")
					return !isSuspect || strings.Contains(members, "suspect") || strings.Contains(members, "dead")
				}, time.Minute, 200*time.Millisecond)
			}
			for i := range kills {
				if output := mustRunCLI(t, balancer, fmt.Sprintf("flag kill f%d", i)); isSuspect {
					require.Contains(t, output, "warning: server n3 ")
				}
				require.Contains(t, mustRunCLI(t, w.Address(waitForLeader(t, w)), fmt.Sprintf("eval f%d -c targetingKey=u", i)), "false")
			}
			for i := range 3 { // this command reads before it writes
				mustRunCLI(t, balancer, fmt.Sprintf("flag set f%d --default off", i))
			}
		})
	}
}

func TestProcesses_LowDiskAcceptsEveryStop_Long(t *testing.T) {
	t.Parallel()
	disk := mountSmallDisk(t, "256m")
	w := startProcessCluster(t, chaos.NewHistory(time.Now()),
		chaos.ProcessConfig{Binary: hoistBinary(t), Nodes: 1, Data: func(node string) string { return filepath.Join(disk, node) }})
	plan := filepath.Join(t.TempDir(), "plan.yaml")
	const (
		release    = "flag set KEY --default on"
		rule       = "flag rule add KEY --id beta --if plan=pro --then on"
		schedule   = "flag schedule create KEY --value on --at 2090-01-01T00:00:00Z"
		request    = release + " --change launch --start-at 2090-01-01T00:00:00Z"
		experiment = "experiment create KEY --flag KEY --split off=50%,on=50% --metric sales; experiment start KEY"
	)
	rollout, address := "rollout start -f "+plan, w.Address("n1")
	mustRunCLI(t, address, "metric put sales --event purchase")
	var stops []string
	for i, c := range [][2]string{
		{release, "flag kill KEY"},
		{release, "flag disable KEY"},
		{release, "flag set KEY --default off"},
		{release, "flag set KEY --split on=10%,off=90%"},
		{release, "flag rule add KEY --if country=DE --then off"},
		{release, "flag target KEY off acme"},
		{release, "flag undo KEY"},
		{rule, "flag rule disable KEY beta"},
		{rule + ";" + release, "flag rule disable KEY beta"},
		{rule, "flag rule remove KEY beta"},
		{"flag target KEY on acme", "flag target KEY on acme --remove"},
		{schedule, "flag schedule pause ID"},
		{schedule, "flag schedule delete ID"},
		{request, "change cancel ID"},
		{request, "change schedule ID --at 2091-01-01T00:00:00Z"},
		{rollout, "rollout pause ID"},
		{rollout, "rollout abort ID"},
		{experiment, "experiment pause KEY"},
		{experiment, "experiment keep KEY"},
		{rollout, "flag kill --all-rollouts"},
		{schedule, "env freeze --reason incident"},
	} {
		key, output := fmt.Sprint("f", i), ""
		require.NoError(t, os.WriteFile(
			plan,
			fmt.Appendf(nil, "{name: %s, flag: %[1]s, target: {variant: 'on'}, steps: [{setWeight: 50}, {hold: 1h}], analysis: none}",
				key),
			0o600,
		))
		for command := range strings.SplitSeq("flag create KEY --default off --enabled;"+c[0], ";") {
			output = mustRunCLI(t, address, strings.ReplaceAll(command, "KEY", key))
		}
		stops = append(stops, strings.NewReplacer("KEY", key, "ID", launchID.FindString(output)).Replace(c[1]))
	}
	fillDisk(t, disk, 24<<20) // less than half of the reserve
	require.Eventually(t, func() bool {
		output, _ := runCLI(t, address, "metric put sales --event purchase")
		return strings.Contains(output, "almost full")
	}, time.Minute, 200*time.Millisecond)
	for _, stop := range stops {
		mustRunCLI(t, address, stop)
	}
	output, _ := runCLI(t, address, "flag set f3 --split on=20%,off=80%")
	require.Contains(t, output, "almost full", "a release has to wait")
}

// launchID matches the ID of a change request, a schedule or a rollout.
var launchID = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|\bs\d+|\bf\d+-\d+`)
