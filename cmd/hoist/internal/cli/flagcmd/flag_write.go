package flagcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/wire"
)

// flagWrite describes one kind of write to a flag: the API call, and how to report it.
type flagWrite struct {
	pastTense     string // past participle for the message, such as "killed"
	hidesFlag     bool   // the write is meant to hide the flag, so the no-effect hint is suppressed
	removesFlag   bool   // clients lose the flag, so the caller confirms it if the flag is in use
	singleVariant bool   // one variant for all users is intended, so no hint suggests another
	resumesPlans  bool   // the write resumes plans that the caller has not named, so a terminal shows them and asks
	needsEnabling bool   // the write edits the rules of a definition that is disabled
	call          func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error)
}

// flagWriteCommand makes c a "VERB KEY" command that performs write.
func flagWriteCommand(a *command.App, c *cobra.Command, write *flagWrite) *cobra.Command {
	var w *command.Writing
	c.Args = command.Takes("KEY")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return writeFlag(ctx, a, n, w, args[0], *write)
	})
	if c, w = a.Changing(c, fsm.PutFlag{}); write.removesFlag {
		return command.Confirming(c, "removing a flag that may be in use")
	}
	return c
}

// writeFlag sends a write to one flag. It prints lint findings, then the result, then a hint if the write has no visible effect.
func writeFlag(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key string, write flagWrite) error {
	response, err := sendFlagWrite(ctx, a, w, write.resumesPlans,
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return write.call(ctx, n, key, o)
		})
	if err != nil {
		return err
	}
	hint, isIntended := "", write.hidesFlag || write.singleVariant && response.GetState().GetStatus() == statusOn
	if !isIntended && !w.GoesIntoRequest() && response.GetReceipt().GetChangeId() == "" {
		hint = writeHint(ctx, a, n, response)
	}
	isExplained := slices.ContainsFunc(output.WarningCodes(response.GetReceipt()), replacesHint) ||
		slices.ContainsFunc(response.GetReceipt().GetWarningDetails(), func(p *hoistv1.Problem) bool {
			return replacesHint(p.GetCode()) && response.GetState().GetStatus() == statusOn // also if it is informational
		})
	if isExplained {
		hint = ""
	}
	findings := response.GetState().GetFindings()
	// Lint findings would distract during a kill. The state after opening a change request is that of the unchanged flag.
	if write.hidesFlag || response.GetReceipt().GetChangeId() != "" {
		findings = nil
	}
	for _, finding := range findings {
		text := output.Problem(finding.GetField(), finding.GetMessage())
		isAboutWrite := !finding.GetInformational() && finding.GetCode() != "lint.expired"
		if isAboutWrite && !slices.Contains(w.ShownWarnings, text) {
			a.Notef("note: %s", text)
		}
	}
	result := fmt.Sprintf("flag %s in %s %s", key, n.Environment, write.pastTense)
	if f := response.GetState().GetFlag(); write.pastTense == "killed" && f.GetKind() == "config" {
		result = fmt.Sprintf("rollout of config %s in %s aborted; all users get %s", key, n.Environment, output.Value(f.GetValue()))
		for _, x := range response.GetState().GetExposures() { // only a schedule's override outlasts the kill
			if x.GetRevision() == response.GetReceipt().GetRevision() {
				result = fmt.Sprintf("schedules of config %s in %s held; all users get %s",
					key, n.Environment, output.Value(f.GetValue()))
			}
		}
	}
	if kill := killOf(response.GetState()); kill != nil && write.pastTense == "killed" && !response.GetReceipt().GetChanged() {
		if a.Output == "table" { // in JSON it remains the revision of the definition, for --if-revision
			response.Receipt.ObjectRevision = kill.GetRevision()
		}
		if defersEdit(response.GetState()) {
			hint = fmt.Sprintf("the kill defers an edit; to see both values: hoist flag kill %s --update --dry-run%s",
				key, a.ScopedOptions())
		}
	}
	if err := a.Report(ctx, n, w, response, result); err != nil {
		return err
	}
	if hint != "" {
		a.Notef("%s", output.Lines(output.WrapMessage(a.Stderr, output.Escaped(hint, ""))))
	} else if write.needsEnabling && (!isExplained || w.GoesIntoRequest()) && response.GetState().GetStatus() == statusOff {
		a.Notef("note: flag %s is disabled in %s, so its rules and targets have no effect until it is enabled", key, n.Environment)
	}
	return nil
}

// sendFlagWrite is command.Send. If the write resumes plans, an operator at a terminal first sees them with their effect.
func sendFlagWrite(
	ctx context.Context, a *command.App, w *command.Writing, resumesPlans bool,
	call func(context.Context, *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error),
) (*hoistv1.FlagReceipt, error) {
	if resumesPlans {
		if err := command.ConfirmEffect(ctx, a, w, call); err != nil {
			return nil, err
		}
	}
	return command.Send(ctx, a, w, call)
}

// flagCreateCommand never replaces a flag: without --if-revision, the write requires that the key does not exist.
func flagCreateCommand(a *command.App) *cobra.Command {
	d := &definitionOptions{}
	var w *command.Writing
	c := &cobra.Command{
		Use: "create [KEY]", Short: "Create a flag; it serves its off variant until it is enabled",
		Long: `Create a flag. By default it is a boolean with the variants on and off: it serves off until it is enabled, and then on.
A remote config is a flag with one value: --kind config --type string --value 180s.`,
		Example: `  hoist flag create new-checkout --owner payments --tag checkout
  hoist flag create theme --type string --variant light=bright --variant dark=dusk --off light --default dark --enabled
  hoist flag create search-v2 --split on=10% --enabled
  hoist flag create query.timeout --kind config --type string --value 180s`,
		Args: command.Between(0, "KEY"),
	}
	d.addFlags(c)
	c.Flags().StringVar(&d.kind, "kind", "flag", "flag or config")
	c.Flags().StringVar(&d.valueType, "type", "boolean", "value type: boolean, string, number or object (also json)")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		flag, err := d.newFlag(cmd, args)
		if err != nil {
			return err
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		w.ForbidReplacing(cmd)
		err = writeFlag(cmd.Context(), a, n, w, flag.GetKey(), putFlag(flag, "created"))
		return explainExistingKey(cmd.Context(), a, n, flag.GetKey(), d.explainInvalidDefault(flag, err))
	}
	c, w = a.Changing(c, fsm.PutFlag{})
	return c
}

// explainExistingKey rewords the error of a creation whose key is taken, possibly by an archived flag, which lists omit. It returns other
// errors unchanged.
func explainExistingKey(ctx context.Context, a *command.App, n *remote.Node, key string, rejection error) error {
	if client.Info(rejection).GetCode() != string(model.KindExists) {
		return rejection
	}
	got, _ := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: key}) // the suggestion is optional
	explained := failure.From(rejection)
	if !got.GetState().GetFlag().GetArchived() {
		explained.Message = fmt.Sprintf("flag %s already exists in %s", key, n.Environment)
		return explained
	}
	explained.Message = fmt.Sprintf("flag %s already exists in %s, and is archived; unarchive it, or choose another key",
		key, n.Environment)
	explained.Try = "hoist flag archive " + key + " --undo" + a.ScopedOptions()
	return explained
}

// typeAliases maps the names that other tools have for a value type to the type.
var typeAliases = map[string]string{"json": "object", "bool": "boolean", "int": "number", "integer": "number", "float": "number"}

// newFlag builds a new flag from the options of create.
func (d *definitionOptions) newFlag(cmd *cobra.Command, args []string) (*hoistv1.Flag, error) {
	d.valueType = cmp.Or(typeAliases[d.valueType], d.valueType)
	if !cmd.Flags().Changed("type") && len(d.variants) > 0 && !slices.ContainsFunc(d.variants, needsType) {
		d.valueType = "string"
	}
	flag := &hoistv1.Flag{Type: d.valueType}
	if d.file != "" {
		flag = &hoistv1.Flag{}
		if _, err := input.ReadDefinition(cmd, d.file, flag); err != nil {
			return nil, err
		}
	}
	if len(args) == 1 {
		flag.Key = args[0]
	}
	if flag.GetKey() == "" {
		return nil, failure.Usage(cmd, "KEY is missing")
	}
	if cmd.Flags().Changed("kind") {
		flag.Kind = d.kind
	} else if d.file == "" && cmd.Flags().Changed("value") && len(d.variants) == 0 && d.valueType != "boolean" {
		flag.Kind = "config" // only a config has a value, and a flag of this type would need variants
	}
	if cmd.Flags().Changed("type") {
		flag.Type = d.valueType
	}
	if d.file == "" && flag.GetKind() != "config" && flag.GetType() == "boolean" && len(d.variants) == 0 {
		on, _ := input.ParseTypedValue("boolean", "true") // constant input cannot fail
		off, _ := input.ParseTypedValue("boolean", "false")
		flag.Variants = []*hoistv1.Variant{{Key: "on", Value: on}, {Key: "off", Value: off}}
		flag.Off = "off"
		flag.Default = &hoistv1.Serve{Variant: "on"}
	}
	if d.file == "" && flag.GetKind() != "config" && len(flag.GetVariants())+len(d.variants) == 0 {
		return nil, &failure.Error{Code: failure.ExitUsage, Message: output.Sprintf("a %s flag needs variants", flag.GetType()),
			Try: "--variant KEY=VALUE for each, or --value " + output.ShellWord(cmp.Or(d.serve, "VALUE")) + " for one value for all users"}
	}
	return flag, d.apply(cmd, flag)
}

// needsType reports whether the value of a --variant may be anything but a string. A word that repeats its key is a string.
func needsType(variant string) bool {
	key, value, _ := strings.Cut(variant, "=")
	return key != value || json.Valid([]byte(value)) || value == "on" || value == "off"
}

// putFlag returns a write that replaces the whole definition.
func putFlag(flag *hoistv1.Flag, pastTense string) flagWrite {
	return putFlagWith(flag, pastTense, false)
}

// putFlagWith is putFlag with the option of the same name in hoistv1.PutFlagRequest, for commands that set only percentages.
func putFlagWith(flag *hoistv1.Flag, pastTense string, keepAnonymousTarget bool) flagWrite {
	return flagWrite{
		pastTense: pastTense,
		call: func(ctx context.Context, n *remote.Node, _ string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return n.Flags.Put(ctx, &hoistv1.PutFlagRequest{
				Environment: n.Environment, Flag: flag, KeepAnonymousTarget: keepAnonymousTarget, Write: o,
			})
		},
	}
}

// flagSetCommand does a read-modify-write, because the API accepts only whole definitions.
func flagSetCommand(a *command.App) *cobra.Command {
	d, fields := &definitionOptions{}, &fieldOptions{}
	var w *command.Writing
	c := &cobra.Command{
		Use:   "set KEY",
		Short: "Change fields of a flag, or replace its definition with -f",
		Long: `Change only the fields given as options. A disabled flag also needs --enabled, and a protected environment --change TITLE.

The write fails if the flag was edited concurrently. With -f the file replaces the definition, except for an
owner or a schema that it omits, and only --if-revision guards against concurrent edits.`,
		Example: `  hoist flag set search-v2 --split on=25% --enabled --comment "quarter"
  hoist flag set search-v2 --split on=25% --by company
  hoist flag set search-v2 --default off --enabled
  hoist flag set search-v2 --default on -e production --change "Release search"
  hoist flag set query.timeout --value 60s
  hoist flag set quota --field export.maxRows=9000
  hoist flag get theme -o json | jq .state.flag | hoist flag set theme -f -`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return command.Takes("KEY")(cmd, args)
			}
			variant := cmp.Or(map[string]string{"true": "on", "false": "off"}[args[1]], args[1])
			return &failure.Error{Code: failure.ExitUsage, Message: output.Sprintf("unexpected argument %q", args[1]),
				Try: output.Sprintf("--default %s for a flag, or --value %s for a config",
					output.ShellWord(variant), output.ShellWord(args[1]))}
		},
	}
	d.addFlags(c)
	fields.addFlags(c)
	c.Flags().StringArrayVar(&d.addedTags, "add-tag", nil, "add a tag, and keep the others; repeat for more")
	c.Flags().StringArrayVar(&d.removedTags, "remove-tag", nil, "remove a tag; repeat for more")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		n, err := a.Connect()
		if err != nil {
			return err
		}
		flag, err := loadFlagForEdit(cmd, a, n, d, w, args[0])
		if err != nil {
			return err
		}
		if err := cmp.Or(d.checkTagsAreKept(cmd, flag), d.apply(cmd, flag)); err != nil {
			return err
		}
		w.Named = namedFields(cmd)
		if err := fields.apply(cmd, flag, w); err != nil {
			return err
		}
		write := putFlagWith(flag, "changed", cmd.Flags().Changed("split"))
		write.hidesFlag = cmd.Flags().Changed("enabled") && !flag.GetEnabled()
		return d.explainInvalidDefault(flag, writeFlag(cmd.Context(), a, n, w, args[0], write))
	}
	c, w = a.Changing(
		command.Confirming(command.KeepingPlans(c), "holding plans, archiving a flag that may be in use, or "+command.EndingStop),
		fsm.PutFlag{},
	)
	return c
}

// namedFields returns the fields of a flag that the options of "hoist flag set" replace.
func namedFields(cmd *cobra.Command) (fields []string) {
	for option, field := range map[string]string{
		"name": "name", "description": "description", "owner": "owner", "off": "off", "tag": "tags", "enabled": "enabled",
		"client-visible": "clientVisible", "value": "value", "schema": "schema", "variant": "variants",
		"default": "default", "split": "default", "by": "default", "add-tag": "tags", "remove-tag": "tags", "prerequisite": "prerequisites",
	} {
		if cmd.Flags().Changed(option) {
			fields = append(fields, field)
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// loadFlagForEdit returns the definition to edit: the result of readFlagForEdit, or the file with the stored owner and schema if it omits
// them.
func loadFlagForEdit(
	cmd *cobra.Command, a *command.App, n *remote.Node, d *definitionOptions, w *command.Writing, key string,
) (*hoistv1.Flag, error) {
	if d.file == "" {
		return readFlagForEdit(cmd.Context(), n, w, key)
	}
	flag := &hoistv1.Flag{}
	named, err := input.ReadDefinition(cmd, d.file, flag)
	if err != nil {
		return nil, err
	}
	flag.Key = cmp.Or(flag.GetKey(), key)
	if flag.GetKey() != key {
		return nil, failure.Usage(cmd, "the file defines %q, not %q", flag.GetKey(), key)
	}
	unconditional := *w
	stored, err := readFlagForEdit(cmd.Context(), n, &unconditional, key)
	if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
		return nil, err
	}
	if stored.GetOwner() != "" && !named["owner"] && !cmd.Flags().Changed("owner") {
		flag.Owner = stored.GetOwner()
		a.Notef(`note: flag %s keeps its owner, which the file omits; to remove it, add --owner ""`, key)
	}
	if stored.GetSchema() != nil && !named["schema"] && !cmd.Flags().Changed("schema") {
		flag.Schema = stored.GetSchema()
		a.Notef("note: flag %s keeps its schema, which the file omits; to remove it, add --schema none", key)
	}
	return flag, nil
}

// readFlagForEdit returns the stored flag, and makes the write conditional on its revision, so that a concurrent edit is not lost.
func readFlagForEdit(ctx context.Context, n *remote.Node, w *command.Writing, key string) (*hoistv1.Flag, error) {
	if w.ExtendsChange() { // start from the request's version; its base revision already guards the write
		if flag, err := flagInChangeRequest(ctx, n, w.EditChange, key); flag != nil || err != nil {
			return flag, err
		}
	}
	response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: key})
	if err != nil || w.EditChange != "" {
		return response.GetState().GetFlag(), err
	}
	w.RequireRevision(response.GetState().GetRevision())
	return response.GetState().GetFlag(), nil
}

// flagSwitchCommand returns "hoist flag enable" or "hoist flag disable". Both edit the flag, so a protected environment may reject them,
// unlike "hoist flag kill".
func flagSwitchCommand(a *command.App, verb, short string, enabled bool) *cobra.Command {
	c := &cobra.Command{Use: verb + " KEY", Short: short, Example: fmt.Sprintf(`  hoist flag %s new-checkout
  hoist flag %[1]s new-checkout -e production --change "Ask for approval"
  hoist flag %[1]s new-checkout --start-at "2030-12-01 09:00" --timezone Europe/Berlin`, verb)}
	write := &flagWrite{pastTense: verb + "d", hidesFlag: !enabled}
	write.call = func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
		return n.Flags.SetEnabled(ctx, &hoistv1.SetEnabledRequest{
			Environment: n.Environment, Key: key, Enabled: enabled, Resume: write.resumesPlans, Write: o})
	}
	if enabled {
		c.Flags().
			BoolVar(&write.resumesPlans, "resume", false, "also resume the plans that the disable holds, unless another stop holds them")
		command.Confirming(c, "resuming plans, or "+command.EndingStop)
	}
	return flagWriteCommand(a, c, write)
}

func flagArchiveCommand(a *command.App) *cobra.Command {
	var undo bool
	c := &cobra.Command{
		Use: "archive KEY", Short: "Archive a flag: keep it, but stop serving it",
		Example: "  hoist flag archive old-banner\n  hoist flag archive old-banner --undo",
	}
	c.Flags().BoolVar(&undo, "undo", false, "unarchive the flag")
	call := func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
		return n.Flags.SetArchived(ctx, &hoistv1.SetArchivedRequest{
			Environment: n.Environment, Key: key, Archived: !undo, Write: o})
	}
	write := &flagWrite{pastTense: "archived", hidesFlag: true, removesFlag: true, call: call}
	c = flagWriteCommand(a, c, write)
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if undo {
			write.pastTense = "unarchived"
		}
		return inner(cmd, args)
	}
	return c
}

func flagDeleteCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete KEY", Aliases: []string{"rm"}, Short: "Delete a flag; its recent versions can be restored",
		Example: "  hoist flag delete old-banner --if-revision 42",
	}
	call := func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
		return n.Flags.Delete(ctx, &hoistv1.DeleteFlagRequest{Environment: n.Environment, Key: key, Write: o})
	}
	return flagWriteCommand(a, c, &flagWrite{pastTense: "deleted", hidesFlag: true, removesFlag: true, call: call})
}

// flagInChangeRequest returns the flag's definition in an open change request, or nil if the request does not contain the flag.
func flagInChangeRequest(ctx context.Context, n *remote.Node, id, key string) (*hoistv1.Flag, error) {
	record, err := recordInChangeRequest(ctx, n, id, key, fsm.ItemFlag, fsm.ItemConfig)
	if record == nil {
		return nil, err
	}
	flag, err := evaluator.DecodeFlag(record)
	if err != nil {
		return nil, fmt.Errorf("the change request contains a flag that this release cannot read: %w", err)
	}
	return wire.EncodeFlag(flag), nil
}

// recordInChangeRequest returns the definition that a change request would write for a key, or nil.
func recordInChangeRequest(ctx context.Context, n *remote.Node, id, key string, kinds ...fsm.ItemKind) ([]byte, error) {
	response, err := n.Changes.Get(ctx, &hoistv1.GetChangeRequest{Id: id})
	for _, item := range slices.Backward(response.GetChange().GetItems()) {
		if item.GetKey() == key && slices.Contains(kinds, fsm.ItemKind(item.GetKind())) && len(item.GetAfter()) > 0 {
			return item.GetAfter(), nil
		}
	}
	return nil, err
}
