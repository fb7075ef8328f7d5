package bench

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// benchClients is the number of clients in the concurrent run. Each has its own flag, so that writes do not conflict.
const benchClients = 64

func benchWritesCommand(a *command.App) *cobra.Command {
	b := &benchmark{}
	var secure bool
	c := &cobra.Command{
		Use:   "writes",
		Short: "Benchmark writes to a 3-server cluster with 1 and 64 clients",
		Long: `Start three server processes on loopback and enable and disable flags through the leader's API, first with one client and then with 64, each
using its own flag. There is one such cluster per --log-store. The baseline is three processes that run only raft and raft-boltdb with the
same Raft settings; its leader appends the body of an HTTP POST and responds once it is committed. All clusters run at the same time and are
measured in alternating rounds. A further row replaces a whole flag with five rules, of which each write edits one.`,
		Example: "  hoist bench writes --compare-baseline",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.check(cmd); err != nil {
				return err
			}
			return withCertificate(secure, func(cert testCertificate) error { return benchWrites(cmd.Context(), a, b, cert) })
		},
	}
	b.flags(c, "a bare Raft cluster")
	c.Flags().BoolVar(&secure, "tls", false, "use TLS for the API of hoist; the baseline has none")
	return a.Printing(c, "table", "json", "yaml")
}

// benchWrites starts all clusters first and measures them in alternating rounds, so that background noise affects all of them equally.
func benchWrites(ctx context.Context, a *command.App, b *benchmark, cert testCertificate) (err error) {
	var targets []target
	for _, log := range []storage.LogKind{storage.Bolt, storage.WAL} {
		a.Notef("starting 3 servers with log store %s …", log)
		children, stop, err := processes.Start(processes.ClusterSize, log, cert.configure)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
		t, err := writeTarget(ctx, children)
		if err != nil {
			return err
		}
		t.tls, err = cert.clientConfig()
		if err != nil {
			return err
		}
		t.name += ", log in " + string(log)
		targets = append(targets, t)
		if log == storage.Bolt {
			puts := t
			puts.name = "hoist, 3 nodes, put of five rules"
			puts.requests = func(client int) [][]byte { return [][]byte{putFlagRequest(client, "DE"), putFlagRequest(client, "FR")} }
			targets = append(targets, puts)
		}
	}
	if b.compare {
		a.Notef("starting 3 bare Raft servers …")
		dir, err := os.MkdirTemp("", "hoist-bench-")
		if err != nil {
			return fmt.Errorf("creating the baseline's directory: %w", err)
		}
		defer func() { _ = os.RemoveAll(dir) }() // best effort: the processes may still be writing
		bare, stop, err := startBareCluster(ctx, dir)
		if err != nil {
			return err
		}
		defer stop()
		targets = append(targets, bare)
	}
	var all []measurement
	for _, clients := range []int{1, benchClients} {
		results, err := b.measureTargets(ctx, a.Notef, clients, targets)
		if err != nil {
			return err
		}
		all = append(all, results...)
	}
	return showMeasurements(a, all)
}

// writeTarget creates the flags and finds the leader.
func writeTarget(ctx context.Context, children []*processes.Server) (target, error) {
	if err := remote.AwaitLeader(ctx, children[0].Node); err != nil {
		return target{}, err
	}
	if err := processes.AwaitCurrent(ctx, children); err != nil {
		return target{}, err
	}
	leader := processes.LeaderOf(ctx, children)
	if leader == nil {
		return target{}, failure.New("run the benchmark again", "the cluster has no leader")
	}
	for i := range benchClients {
		flag := newBooleanFlag(benchKey(i))
		if _, err := leader.Node.Flags.Put(ctx, &hoistv1.PutFlagRequest{Environment: remote.DefaultEnvironment, Flag: flag}); err != nil {
			return target{}, err
		}
	}
	return target{name: "hoist, 3 nodes", addr: leader.HTTP, requests: func(client int) [][]byte {
		return [][]byte{setEnabledRequest(client, true), setEnabledRequest(client, false)}
	}}, nil
}

func benchKey(client int) string { return fmt.Sprintf("bench-%d", client) }

// setEnabledRequest encodes a SetEnabled call as a Connect request in protobuf.
func setEnabledRequest(client int, enabled bool) []byte {
	body, err := proto.Marshal(&hoistv1.SetEnabledRequest{Environment: remote.DefaultEnvironment, Key: benchKey(client), Enabled: enabled})
	if err != nil {
		return nil // two strings and a boolean always encode
	}
	return rawPost(hoistv1connect.FlagServiceSetEnabledProcedure, "application/proto", body)
}

func newBooleanFlag(key string) *hoistv1.Flag {
	return &hoistv1.Flag{Key: key, Type: "boolean", Off: "off", Default: &hoistv1.Serve{Variant: "on"},
		Variants: []*hoistv1.Variant{
			{Key: "on", Value: structpb.NewBoolValue(true)},
			{Key: "off", Value: structpb.NewBoolValue(false)},
		}}
}

// putFlagRequest encodes the Put of a flag with five rules, of which the first selects a country, as a Connect request in protobuf.
func putFlagRequest(client int, country string) []byte {
	flag := newBooleanFlag(benchKey(client) + "-rules")
	flag.Enabled, flag.Default.Variant = true, "off"
	for _, rule := range [][2]string{{"country", country}, {"plan", "pro"}, {"platform", "ios"}, {"company", "acme"}, {"role", "staff"}} {
		clause := &hoistv1.Clause{Attribute: rule[0], Operator: "in", Values: []*structpb.Value{structpb.NewStringValue(rule[1])}}
		flag.Rules = append(flag.Rules, &hoistv1.Rule{Id: rule[0], If: []*hoistv1.Clause{clause}, Then: &hoistv1.Serve{Variant: "on"}})
	}
	body, err := proto.Marshal(&hoistv1.PutFlagRequest{Environment: remote.DefaultEnvironment, Flag: flag})
	if err != nil {
		return nil // ASCII strings and booleans always encode
	}
	return rawPostWithHeader(
		knownfields.Header+": "+knownfields.All+"\r\n",
		hoistv1connect.FlagServicePutProcedure,
		"application/proto",
		body,
	)
}
