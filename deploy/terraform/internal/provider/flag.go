package provider

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/definitions/splits"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/format/shortform"
	"github.com/hoistflags/hoist/internal/format/valueschema"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/wire"
)

var flagFields = append(fieldsOf[evaluator.Flag](map[string]trait{
	"key":  required | replaces,
	"type": required | replaces,
	"kind": replaces,
}),
	tenantField, environmentField, field{
		name:        forceField.name,
		typ:         boolValue,
		traits:      local,
		description: "Allows deleting or archiving the flag although applications may still evaluate it.",
	}, forceEnableField)

var forceEnableField = field{
	name:        "force_enable",
	typ:         boolValue,
	traits:      local,
	description: "Allows enabling the flag although it was raised while it was disabled.",
}

var flagType = &objectType{
	name:        "flag",
	description: "A feature flag or a config. Kills, rollouts, experiments and schedules are not part of it.",
	fields:      flagFields,
	identity:    []string{"tenant", "environment", "key"},
	reviewable:  true,
	canonical:   canonicalFlag,
	check:       checkFlag,
	decodeItem:  decodeFlagItem,
	read:        readFlag,
	put:         putFlag,
	remove:      removeFlag,
}

// decodeFlag decodes a flag in the short or the long form.
func decodeFlag(d document) (*evaluator.Flag, error) {
	flag, _, err := shortform.DecodeFlag(flagFields.encode(d))
	return flag, err
}

func decodeFlagItem(d document) (enddate.Item, error) {
	flag, err := decodeFlag(d)
	return enddate.Of(flag), err
}

func checkFlag(d document) error {
	flag, sources, err := shortform.DecodeFlag(flagFields.encode(d))
	if err != nil {
		return err
	}
	problems := flag.Check()
	if len(problems) == 0 && flag.Schema != nil {
		problems = checkValues(flag)
	}
	for i := range problems {
		problems[i].Field = sources.Resolve(problems[i].Field)
	}
	return problemsError(problems)
}

// checkValues validates a flag's schema, and its values against the schema. The validator limits its own work, so it needs no deadline.
func checkValues(flag *evaluator.Flag) (problems evaluator.Problems) {
	add := func(field, source string, found evaluator.Problems) {
		for _, p := range found {
			p.Field, p.Message = field+p.Field, source+p.Message
			problems = append(problems, p)
		}
	}
	validate, invalid := valueschema.Compiler(context.Background())(*flag.Schema)
	if add("/schema", "", invalid); len(invalid) > 0 {
		return problems
	}
	if flag.Value != nil {
		add("/value", "", validate(*flag.Value))
	}
	for i, v := range flag.Variants {
		if v.Value != nil {
			add(fmt.Sprintf("/variants/%d/value", i), fmt.Sprintf("variant %q: ", v.Key), validate(*v.Value))
		}
	}
	return problems
}

func problemsError(problems evaluator.Problems) error {
	if len(problems) == 0 {
		return nil
	}
	return problems
}

func canonicalFlag(d, reference document) (document, error) {
	flag, err := decodeFlag(d)
	if err != nil {
		return nil, err
	}
	if reference != nil {
		old, err := decodeFlag(reference)
		if err != nil {
			return nil, err
		}
		flag = merge.FlagInStoredOrder(inheritBuckets(flag, old), old)
	}
	return flagDocument(flag), nil
}

// flagDocument returns the canonical definition of a flag. It sorts variants and weights, whose order evaluation ignores.
func flagDocument(f *evaluator.Flag) document {
	sorted := *f
	sorted.Variants = slices.SortedStableFunc(slices.Values(f.Variants), func(a, b evaluator.Variant) int {
		return cmp.Compare(a.Key, b.Key)
	})
	return flagFields.decode(mapSplits(&sorted, func(_ string, s *evaluator.Split) {
		s.Weights = slices.SortedStableFunc(slices.Values(s.Weights), func(a, b evaluator.Weight) int {
			return cmp.Compare(a.Variant, b.Variant)
		})
	}).Canonical())
}

// inheritBuckets returns f with the split options of old where it omits them, for a comparison with old. Unlike Flag.WithRanges it
// invents none, and accepts an invalid flag.
func inheritBuckets(f, old *evaluator.Flag) *evaluator.Flag {
	return mapSplits(f, func(part string, s *evaluator.Split) {
		if before := model.ServeAt(old, part); before != nil && before.Split != nil {
			if splits.SameWeights(s, before.Split) {
				splits.InheritOptions(s, before.Split)
			}
			s.Salt = cmp.Or(s.Salt, before.Split.Salt)
			if len(s.Ranges) == 0 {
				s.Ranges = before.Split.Ranges
			}
		}
	})
}

// mapSplits returns f with each split replaced by a copy that edit has changed. It does not modify f.
func mapSplits(f *evaluator.Flag, edit func(part string, s *evaluator.Split)) *evaluator.Flag {
	parts := []string{model.TargetDefault}
	for _, rule := range f.Rules {
		parts = append(parts, model.TargetRule+rule.ID)
	}
	for _, part := range parts {
		if serve := model.ServeAt(f, part); serve != nil && serve.Split != nil {
			changed := *serve
			changed.Split = new(*serve.Split)
			edit(part, changed.Split)
			f = model.WithServe(f, part, changed)
		}
	}
	return f
}

func readFlag(ctx context.Context, a *api, declared document) (*snapshot, error) {
	got, err := a.flags.Get(ctx, &hoistv1.GetFlagRequest{
		Environment: declared.text("environment"),
		Key:         declared.text("key"),
		Read:        linearizable(),
	})
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	state := got.GetState()
	stored, err := wire.DecodeFlag(state.GetFlag())
	if err != nil {
		return nil, err
	}
	s := itemSnapshot(enddate.Of(stored), state.GetRevision(), hasUnknownFields(state.GetFlag()))
	s.isKilled = state.GetKilled()
	return s, nil
}

func putFlag(ctx context.Context, a *api, w *write) error {
	flag, err := evaluator.DecodeFlag(w.merge.GetMerged())
	if err != nil {
		return err
	}
	if w.current != nil && w.current.isKilled && !bytes.Equal(servedWhenKilled(flag), servedWhenKilled(w.current.item.Flag)) {
		return killedError(flag.Key, "change what the kill serves")
	}
	options := w.options()
	options.Confirmed, options.NamedPaths = w.planned.isTrue(forceEnableField.name), w.merge.GetNamedPaths()
	if flag.Archived {
		options.Confirmed = w.planned.isTrue(forceField.name)
	}
	options.KeepPlans = new(false) // like an apply of flag files, it holds the plans of a flag whose rule it removes
	done, err := a.flags.Put(ctx, &hoistv1.PutFlagRequest{
		Environment: w.planned.text("environment"),
		Flag:        wire.EncodeFlag(flag),
		Merged:      w.merge.GetIsOverridden(),
		Write:       options,
	})
	if detail := client.Info(err).GetDetail(); detail.GetCode() == phrase.CodeUnconfirmed && !flag.Archived {
		return &rejection{"Enabling flag " + flag.Key + " releases a raise",
			detail.GetMessage() + ". To enable it anyway, apply once with force_enable = true."}
	}
	if err != nil {
		return explainInUse(flag.Key, err)
	}
	w.record(done.GetReceipt())
	if w.changeTitle == "" { // otherwise the state is that of the unchanged flag
		for _, finding := range done.GetState().GetFindings() {
			w.warnings = append(w.warnings, finding.GetField()+": "+finding.GetMessage())
		}
	}
	return nil
}

// servedWhenKilled returns the value of the off variant, or nil if callers would use their code default.
func servedWhenKilled(f *evaluator.Flag) []byte {
	for _, v := range f.Variants {
		if v.Key == f.Off && v.Value != nil && !f.Archived {
			return v.Value.AppendJSON(nil)
		}
	}
	return nil
}

func killedError(key, effect string) error {
	return &rejection{"Flag " + key + " is killed", "This apply would " + effect + ". Run `hoist flag unkill " + key +
		"` when the incident is over, or make the change with the CLI."}
}

func removeFlag(ctx context.Context, a *api, w *write) error {
	key := w.prior.text("key")
	if w.current.isKilled { // a replacement would start without the kill
		return killedError(key, "delete the flag together with its kill")
	}
	options := w.options()
	options.Confirmed = w.prior.isTrue(forceField.name)
	done, err := a.flags.Delete(ctx, &hoistv1.DeleteFlagRequest{Environment: w.prior.text("environment"), Key: key, Write: options})
	w.record(done.GetReceipt())
	return explainInUse(key, err)
}

// explainInUse names force_destroy in the rejection of a removal that needs a confirmation. It returns other errors unchanged.
func explainInUse(key string, err error) error {
	detail := client.Info(err).GetDetail()
	if detail.GetCode() != phrase.CodeUnconfirmed {
		return err
	}
	return &rejection{"Flag " + key + " may be in use",
		detail.GetMessage() + ". Remove the flag from the code first, or apply force_destroy = true before you remove it."}
}
