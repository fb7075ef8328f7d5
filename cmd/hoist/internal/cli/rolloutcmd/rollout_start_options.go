package rolloutcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// applyStartArgument copies the argument of "rollout start" to --file or --flag. A name that looks like a plan file stays one even if
// the file is missing, so that the error is about the file.
func applyStartArgument(cmd *cobra.Command, arg string) error {
	name := "flag"
	info, err := os.Stat(arg)
	if err == nil && !info.IsDir() || !evaluator.ValidKey(arg) || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(arg)) {
		name = "file"
	}
	if name == "flag" && cmd.Flags().Changed("file") {
		return failure.Usage(cmd, "a plan file names its own flag; omit %q", arg)
	}
	if option := cmd.Flags().Lookup(name); option.Changed {
		return failure.Usage(cmd, "%q and --%s %s both specify the %s; omit one", arg, name, option.Value, name)
	}
	return cmd.Flags().Set(name, arg)
}

// templateOptions are the options of "rollout start" that select a template and what to roll out.
type templateOptions struct {
	template, flag, variant, value, controls, bucketBy string
	args                                               []string

	steps      []string
	hold       string
	noAnalysis bool
	allow      []string
}

func (o *templateOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.flag, "flag", "", "flag or config to roll out, if a file has the same name")
	f.StringVar(&o.variant, "variant", "", "the variant to roll out, if the flag has several besides its off variant")
	f.StringVar(&o.value, "value", "", "the new value of a config; JSON for an object")
	f.StringVar(&o.template, "template", "", "the template to use instead of the default")
	f.StringVar(&o.controls, "controls", "", "the part of the flag to control, default or rule:ID; required if its percentage is in a rule")
	f.StringVar(&o.bucketBy, "by", "", "the attribute to bucket by instead of the template's")
	f.StringArrayVar(&o.args, "arg", nil, "another value for an argument of the template, as NAME=VALUE; repeat for more")
	f.StringSliceVar(&o.steps, "steps", nil, "percentages of the built-in plan, ending with 100, instead of 10,25,50,100")
	f.StringVar(&o.hold, "hold", "", "how long the built-in plan waits at each percentage, instead of 5m")
	f.BoolVar(&o.noAnalysis, "no-analysis", false, "let the built-in plan advance by time alone")
	f.StringSliceVar(&o.allow, "allow", nil, "differences that the built-in plan accepts: page-errors, "+rolloutrule.AllowChoices)
}

// check rejects options that are missing or that a plan file would ignore.
func (o *templateOptions) check(cmd *cobra.Command, file string) error {
	isSet := cmd.Flags().Changed
	for _, name := range []string{"flag", "variant", "value", "template", "controls", "by", "arg", "steps", "hold", "no-analysis", "allow"} {
		if file != "" && isSet(name) {
			return failure.Usage(cmd, "--%s cannot be combined with a plan file, and %s is one", name, file)
		}
	}
	switch {
	case file != "":
		return nil
	case o.flag == "":
		return failure.Usage(cmd, "the flag or the plan file is missing")
	case isSet("variant") && isSet("value"):
		return failure.Usage(cmd, "give either --variant for a flag, or --value for a config")
	}
	values := map[string]string{"template": o.template, "variant": o.variant, "hold": o.hold, "steps": strings.Join(o.steps, "")}
	for name, value := range values {
		if isSet(name) && value == "" {
			return failure.Usage(cmd, "--%s is empty; omit it to use the default %s", name, name)
		}
	}
	return nil
}

// message converts the options. It reads a config to parse --value by its type, so that 30 stays a string for a string config.
func (o *templateOptions) message(cmd *cobra.Command, n *remote.Node) (*hoistv1.TemplateStart, error) {
	m := &hoistv1.TemplateStart{
		Template: o.template,
		Flag:     o.flag,
		Variant:  o.variant,
		Controls: o.controls,
		By:       o.bucketBy,
		Args:     map[string]string{},

		Hold:       o.hold,
		NoAnalysis: o.noAnalysis,
		Allow:      o.allow,
		Analysis:   !o.noAnalysis && (cmd.Flags().Changed("no-analysis") || cmd.Flags().Changed("allow")),
	}
	for _, step := range o.steps {
		var weight model.Percent
		percentage, err := input.ParsePercent(step)
		if err != nil || weight.UnmarshalJSON(strconv.AppendFloat(nil, percentage, 'f', -1, 64)) != nil {
			return nil, failure.Usage(cmd, "invalid percentage %q in --steps: expected a list such as 10,50,100", step)
		}
		m.Steps = append(m.Steps, sentence.PercentOfWeight(int(weight)))
	}
	for _, pair := range o.args {
		name, value, ok := strings.Cut(pair, "=")
		if _, repeated := m.GetArgs()[name]; !ok || repeated {
			return nil, failure.Usage(cmd, "invalid --arg %q: expected NAME=VALUE, with each name once", pair)
		}
		m.Args[name] = value
	}
	if !cmd.Flags().Changed("value") {
		return m, nil
	}
	response, err := n.Flags.Get(cmd.Context(), &hoistv1.GetFlagRequest{Environment: n.Environment, Key: o.flag,
		Read: &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}})
	if err != nil {
		return nil, err
	}
	flag := response.GetState().GetFlag()
	if flag.GetKind() != "config" {
		return nil, failure.Usage(cmd, "%s is a flag, and only a config takes --value; use --variant", o.flag)
	}
	m.Value, err = input.ParseTypedValue(flag.GetType(), o.value)
	if err != nil {
		return nil, failure.Usage(cmd, "--value: %s", err)
	}
	return m, nil
}
