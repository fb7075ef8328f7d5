package flagcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

func segmentCreateCommand(a *command.App) *cobra.Command {
	return segmentPutCommand(a, "created", &cobra.Command{
		Use: "create KEY", Short: "Create a segment",
		Long: "Create a segment. The command fails if the segment exists.\n\n" + keyFileHelp,
		Example: `  hoist segment create beta-users --include user-7 --include user-8
  hoist segment create customers --keys-from customers.csv --column "Customer ID"
  hoist segment create staff -f staff.yaml`,
	})
}

func segmentSetCommand(a *command.App) *cobra.Command {
	c := segmentPutCommand(a, "set", &cobra.Command{
		Use:     "set KEY",
		Aliases: []string{"put"},
		Short:   "Change fields of a segment, or create it",
		Long: `Replace the fields that the options or the file name, and keep the others. --include and --keys-from replace all included keys;
to change single keys, use add or remove. The write fails if the segment was edited concurrently.

` + keyFileHelp,
		Example: `  hoist segment set staff --owner identity
  hoist segment set customers --keys-from customers.csv --column "Customer ID"
  hoist segment set staff -f staff.yaml --members-only=false`,
	})
	c.Flags().Bool("members-only", true, "keep the fields that are not named; false replaces the whole segment")
	return c
}

// segmentOptions holds the options of "segment create" and "segment set" that describe a segment.
type segmentOptions struct {
	file, name, owner, by, excludeFrom string
	include, exclude                   []string
	keys                               keyFileOptions
}

// segmentPutCommand completes c as a command that writes a definition of a segment.
func segmentPutCommand(a *command.App, pastTense string, c *cobra.Command) *cobra.Command {
	var o segmentOptions
	var w *command.Writing
	f := c.Flags()
	f.StringVarP(&o.file, "file", "f", "", "definition, YAML or JSON; - reads standard input")
	f.StringVar(&o.name, "name", "", "display name")
	f.StringVar(&o.owner, "owner", "", "responsible team")
	f.StringVar(&o.by, "by", "", "attribute that the key lists refer to; a new segment has targetingKey")
	f.StringArrayVar(&o.include, "include", nil, "key to include; repeat for more")
	f.StringArrayVar(&o.exclude, "exclude", nil, "key to exclude; repeat for more")
	f.Var(keyFilePath{&o.excludeFrom}, "exclude-from", "like --keys-from, for keys to exclude")
	o.keys.addFlags(c)
	c.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 && args[1] == "-" {
			return nil
		}
		return command.Takes("KEY")(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		segment, named, err := o.read(cmd, a, args)
		if err != nil {
			return err
		}
		w.ForbidReplacing(cmd)
		isComplete := cmd.Name() == "create"
		return writeKeys(cmd, a, w, args[0], pastTense, len(segment.GetInclude())+len(segment.GetExclude()),
			func(ctx context.Context, n *remote.Node, options *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
				if !isComplete { // only once, because a retry must send the same request
					if err := o.keepUnnamed(ctx, cmd, a, n, w, segment, named); err != nil {
						return nil, err
					}
					isComplete = true
				}
				if w.Conditional {
					options.ExpectedRevision = &w.IfRevision
				}
				return n.Segments.Put(ctx, &hoistv1.PutSegmentRequest{Environment: n.Environment, Segment: segment, Write: options})
			})
	}
	c, w = a.Changing(command.Confirming(command.KeepingPlans(c), holdingPlans), fsm.PutSegment{})
	return c
}

// read returns the segment that the file and the options describe, and the fields that they name.
func (o *segmentOptions) read(cmd *cobra.Command, a *command.App, args []string) (_ *hoistv1.Segment, named map[string]bool, err error) {
	if _, err := o.keys.keyArguments(cmd, args[1:]); err != nil {
		return nil, nil, err
	}
	if err := o.check(cmd, a); err != nil {
		return nil, nil, err
	}
	segment, named := &hoistv1.Segment{}, map[string]bool{}
	if o.file != "" {
		if named, err = input.ReadDefinition(cmd, o.file, segment); err != nil {
			return nil, nil, err
		}
	}
	segment.Key = args[0]
	for field, to := range map[string]*string{"name": &segment.Name, "owner": &segment.Owner, "by": &segment.By} {
		if cmd.Flags().Changed(field) {
			*to, named[field] = cmd.Flag(field).Value.String(), true
		}
	}
	for _, list := range []struct {
		field, path string
		literal     []string
		to          *[]string
	}{{"include", o.keys.path, o.include, &segment.Include}, {"exclude", o.excludeFrom, o.exclude, &segment.Exclude}} {
		keys, err := literalKeys(list.literal, "repeat --"+list.field+" for each key")
		if err != nil {
			return nil, nil, err
		}
		if *list.to, err = o.keys.read(cmd, a, append(*list.to, keys...), list.path); err != nil {
			return nil, nil, err
		}
		named[list.field] = named[list.field] || len(*list.to) > 0
	}
	if o.file == "" && !slices.Contains(slices.Collect(maps.Values(named)), true) {
		a.Notef("warning: the command names no keys; to read them from standard input, pass --keys-from -")
	}
	return segment, named, nil
}

// check rejects options that contradict each other.
func (o *segmentOptions) check(cmd *cobra.Command, a *command.App) error {
	if err := o.keys.check(cmd, o.keys.path != "" || o.excludeFrom != ""); err != nil {
		return err
	}
	literal := slices.Concat(o.include, o.exclude)
	if slices.Contains(literal, "-") {
		return failure.Usage(cmd, "--include and --exclude take one key; to read standard input, use --keys-from - or --exclude-from -")
	}
	if o.file == "-" && (o.keys.path == "-" || o.excludeFrom == "-") || o.keys.path == "-" && o.excludeFrom == "-" {
		return failure.Usage(cmd, "only one of -f, --keys-from and --exclude-from can read standard input")
	}
	warnOfFileNames(a, literal)
	return nil
}

// keepUnnamed gives segment the stored fields that the command does not name, and makes the write conditional on their revision.
func (o *segmentOptions) keepUnnamed(
	ctx context.Context, cmd *cobra.Command, a *command.App, n *remote.Node, w *command.Writing,
	segment *hoistv1.Segment, named map[string]bool,
) error {
	keepsAll, _ := cmd.Flags().GetBool("members-only")
	if !keepsAll && o.file != "" {
		return nil
	}
	stored, revision, err := readSegmentForEdit(ctx, n, w, segment.GetKey())
	mustExist := keepsAll && cmd.Flags().Changed("members-only")
	if err != nil && (connect.CodeOf(err) != connect.CodeNotFound || mustExist) {
		return err
	}
	if !keepsAll {
		stored = &hoistv1.Segment{Owner: stored.GetOwner(), By: stored.GetBy()}
	} else if w.EditChange == "" {
		w.RequireRevision(revision)
	}
	if stored == nil {
		return nil
	}
	var keptLists []string
	fields := stored.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if named[field.JSONName()] || !stored.ProtoReflect().Has(field) {
			continue
		}
		segment.ProtoReflect().Set(field, stored.ProtoReflect().Get(field))
		if field.IsList() {
			keptLists = append(keptLists, field.JSONName())
		}
	}
	// A list of keys or a file can be meant as the whole segment, so the caller learns who else is still selected.
	if len(keptLists) > 0 && !mustExist && (o.file != "" || named["include"]) {
		a.Notef("note: segment %s keeps its %s; to replace the whole segment, add --members-only=false",
			segment.GetKey(), strings.Join(keptLists, " and "))
	}
	return nil
}

// readSegmentForEdit returns the segment of the change request that the write extends, or else the stored segment and its revision.
func readSegmentForEdit(ctx context.Context, n *remote.Node, w *command.Writing, key string) (*hoistv1.Segment, uint64, error) {
	if w.ExtendsChange() {
		record, err := recordInChangeRequest(ctx, n, w.EditChange, key, fsm.ItemSegment)
		if err != nil {
			return nil, 0, err
		}
		if record != nil {
			segment, err := evaluator.DecodeSegment(record)
			if err != nil {
				return nil, 0, fmt.Errorf("the change request contains a segment that this release cannot read: %w", err)
			}
			return wire.EncodeSegment(segment), 0, nil
		}
	}
	response, err := getSegment(ctx, n, key)
	return response.GetState().GetSegment(), response.GetState().GetRevision(), err
}
