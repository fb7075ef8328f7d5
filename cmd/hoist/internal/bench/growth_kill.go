// The measurements of "hoist bench growth" for kills during large writes.

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// largeWrite is a write during which kills are measured.
type largeWrite struct {
	description string
	prepare     func() error // not measured; may be nil
	write       func() error
}

// measureKills measures the slowest kill during each large write. The baseline is the slowest kill in the idle periods between the writes.
func (g *growthBench) measureKills(ctx context.Context) (err error) {
	servers, stop, err := processes.Start(processes.ClusterSize, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := remote.AwaitLeader(ctx, servers[0].Node); err != nil {
		return err
	}
	if _, err := g.apply(ctx, servers[0], remote.DefaultEnvironment, 1); err != nil {
		return err
	}
	if err := processes.AwaitCurrent(ctx, servers); err != nil {
		return err
	}
	leader := processes.LeaderOf(ctx, servers)
	if leader == nil {
		return errors.New("the cluster has no leader")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	follower := servers[(processes.IndexOf(servers, leader)+1)%len(servers)]
	tail := min(time.Duration(max(g.members, g.flags))*10*time.Microsecond, 750*time.Millisecond)
	probe, err := newKillProbe(ctx, leader.Node, follower.Node, tail)
	if err != nil {
		return err
	}
	apply := largeWrite{description: "applying " + formatThousands(g.flags) + " flags",
		prepare: func() error { _, err := g.file(g.flags); return err },
		write:   func() error { _, err := g.apply(ctx, leader, remote.DefaultEnvironment, g.flags); return err }}
	var idle time.Duration
	for _, w := range append(g.segmentWrites(ctx, leader.Node), apply) {
		if w.prepare != nil {
			if err := w.prepare(); err != nil {
				return fmt.Errorf("before %s: %w", w.description, err)
			}
		}
		if err := processes.AwaitCurrent(ctx, servers); err != nil {
			return err
		}
		baseline, err := probe.slowestKill(ctx, func() error { return nil })
		if err != nil {
			return err
		}
		slowest, err := probe.slowestKill(ctx, w.write)
		if err != nil {
			return fmt.Errorf("%s: %w", w.description, err)
		}
		idle = max(idle, baseline)
		g.Notef("%s: %d ms", w.description, slowest.Milliseconds())
		g.record(slowest.Seconds()*1000, "ms", "slowest kill while %s", w.description)
	}
	g.record(idle.Seconds()*1000, "ms", "baseline: slowest kill between these writes")
	return nil
}

// segmentWrites returns writes to one segment. Each starts from the result of the previous one.
func (g *growthBench) segmentWrites(ctx context.Context, n *remote.Node) []largeWrite {
	const key, longList, shortList, mediumEdits = "customers", 2000, 10, 90
	keys := make([]string, longList+g.members/10*9)
	for i := range keys {
		keys[i] = fmt.Sprint("user-", i)
	}
	members, count := keys[longList:], formatThousands(len(keys)-longList)
	var receipt *hoistv1.Receipt // of the last put
	put := func(include []string, o *hoistv1.WriteOptions) func() error {
		return func() error {
			response, err := n.Segments.Put(ctx, &hoistv1.PutSegmentRequest{
				Environment: remote.DefaultEnvironment,
				Segment:     &hoistv1.Segment{Key: key, Include: include},
				Write:       o,
			})
			receipt = response.GetReceipt()
			return err
		}
	}
	edit := func(add, remove []string) error {
		_, err := n.Segments.EditMembers(ctx, &hoistv1.EditMembersRequest{
			Environment: remote.DefaultEnvironment,
			Key:         key,
			Add:         add,
			Remove:      remove,
		})
		return err
	}
	addMany := func() error { return edit(members, nil) }
	var restorable uint64
	// The large edits are about the largest that do not recompile the list. The history keeps versions of up to 4 MiB.
	medium, large, kept := max(len(members)/mediumEdits, 1), max(len(members)/30, 1), len(members)/4
	return []largeWrite{
		{"adding " + count + " keys to " + formatThousands(longList), put(keys[:longList], nil), addMany},
		{"removing them", nil, func() error { return edit(nil, members) }},
		{fmt.Sprintf("adding them in edits of %s keys", formatThousands(medium)), nil, func() (err error) {
			for part := range slices.Chunk(members, medium) {
				err = errors.Join(err, edit(part, nil))
			}
			return err
		}},
		{"removing a third in edits of " + formatThousands(large) + " keys", nil, func() (err error) {
			for part := range slices.Chunk(members[:len(members)/3], large) {
				err = errors.Join(err, edit(nil, part))
			}
			return err
		}},
		{fmt.Sprintf("adding them to %d keys", shortList), put(keys[:shortList], nil), addMany},
		{"writing them as a whole segment", nil, put(members, nil)},
		{"opening and applying a change request with them", nil, func() error {
			if err := put(keys, &hoistv1.WriteOptions{ChangeTitle: "Add the customers"})(); err != nil {
				return err
			}
			_, err := n.Changes.Move(ctx, &hoistv1.MoveChangeRequest{Id: receipt.GetChangeId(), Move: "apply"})
			return err
		}},
		{"restoring a version with " + formatThousands(kept) + " keys", func() error {
			err := put(members[:kept], nil)()
			restorable = receipt.GetRevision()
			return errors.Join(err, put(keys[:shortList], nil)())
		}, func() error {
			_, err := n.Segments.Restore(ctx, &hoistv1.RestoreRequest{
				Environment: remote.DefaultEnvironment,
				Key:         key,
				Revision:    restorable,
			})
			return err
		}},
	}
}
