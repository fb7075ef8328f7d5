package argo

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/rollout"
)

// Input holds the manifests to convert, and the settings of a plan that Argo has no equivalent for.
type Input struct {
	File      string // file name for messages
	Data      []byte
	More      []manifest.Source // further files, read after Data
	Rollout   string            // metadata.name; needed when the file has several
	Flag      string
	Controls  string            // what the rollout controls: "default" or "rule:ID"
	Variant   string            // the candidate variant
	Preview   []string          // segments that get a blue-green candidate before the switch
	Lenient   bool              // drop pod settings with a note instead of rejecting them
	Args      map[string]string // values of arguments that Argo reads from other fields
	Providers map[string][]byte // by metric name: YAML or JSON with metric fields, such as the provider, that replace Argo's
}

// Convert returns the plan and notes about the conversion. The error is a FieldErrors or the plan's validation problems.
func Convert(in Input) (*model.Plan, []string, error) {
	c := &converter{in: in, templates: map[string]field{}, reports: map[string]field{}, decides: map[string]bool{}}
	var resources []field
	for _, source := range append([]manifest.Source{{Name: in.File, Data: in.Data}}, in.More...) {
		resources = append(resources, c.resources(source)...)
	}
	if len(c.errs) > 0 {
		return nil, nil, c.errs
	}
	root, ok := c.find(resources)
	if !ok {
		return nil, c.notes, c.errs
	}
	c.rollout = root
	plan := c.plan(root)
	if len(c.errs) > 0 {
		return nil, c.notes, c.errs
	}
	if problems := rollout.Check(plan); len(problems) > 0 {
		return nil, c.notes, problems
	}
	return plan, c.notes, nil
}

// converter continues after an error, so that one run reports all of them.
type converter struct {
	in        Input
	rollout   field
	templates map[string]field // analysis templates, by kind and name
	reports   map[string]field // metrics that are dry-run in some analysis, with the dryRun pattern that matched
	decides   map[string]bool  // metrics that are not dry-run in some analysis
	notes     []string
	errs      FieldErrors
}

func (c *converter) note(text string, args ...any) {
	if line := fmt.Sprintf(text, args...); !slices.Contains(c.notes, line) {
		c.notes = append(c.notes, line)
	}
}

// resources returns the Kubernetes resources of a file, with each List replaced by its items.
func (c *converter) resources(source manifest.Source) (out []field) {
	data := charset.Decode(source.Data)
	nodes, err := parseDocuments(data)
	if err != nil {
		line, _, why := manifest.Syntax(data, err)
		c.errs = append(c.errs, FieldError{source.Name, max(line, 1), "", why})
	}
	for _, n := range nodes {
		doc := field{c: c, file: source.Name, node: n}
		if strings.HasSuffix(doc.get("kind").text(), "List") {
			out = append(out, doc.get("items").items()...)
		} else {
			out = append(out, doc)
		}
	}
	return out
}

// find indexes the analysis templates and returns the selected Rollout.
func (c *converter) find(resources []field) (root field, ok bool) {
	var names []string
	for _, doc := range resources {
		name := doc.get("metadata").get("name")
		switch kind := doc.get("kind").text(); kind {
		case "Rollout":
			names = append(names, name.text())
			if c.in.Rollout != "" && c.in.Rollout != name.text() {
				continue
			}
			if ok && root.get("metadata").get("name").text() == name.text() {
				name.reject("Rollout %s is also defined at %s:%d; pass only one of them", name.text(), root.file, root.node.Line)
			}
			root, ok = doc, true
		case "AnalysisTemplate", "ClusterAnalysisTemplate":
			key := kind + "/" + name.text()
			if first, twice := c.templates[key]; twice && joinScalars(first.get("spec").node) != joinScalars(doc.get("spec").node) {
				name.reject("%s %s is defined differently at %s:%d; pass only one of them", kind, name.text(), first.file, first.node.Line)
			}
			c.templates[key] = doc
		case "": // not a Kubernetes resource, such as the values of a chart in the same folder
		default:
			c.note("%s %s has no meaning for flags and was skipped", kind, name.text())
		}
	}
	switch {
	case len(names) == 0:
		c.errs = append(c.errs, FieldError{c.in.File, 1, "kind", "the input has no Rollout"})
	case len(names) > 1 && c.in.Rollout == "":
		c.errs = append(c.errs, FieldError{
			c.in.File, 1, "metadata.name", "the input has several Rollouts; choose one with --rollout: " + strings.Join(names, ", "),
		})
	case !ok:
		c.errs = append(c.errs, FieldError{
			c.in.File, 1, "metadata.name", "Rollout " + c.in.Rollout + " not found; the input has " + strings.Join(names, ", "),
		})
	}
	return root, ok && len(c.errs) == 0
}

// plan converts the Rollout resource. Each level lists its known fields, and field.checkFields reports the others.
func (c *converter) plan(root field) *model.Plan {
	p := &model.Plan{Kind: model.PlanKind, Name: root.get("metadata").get("name").text(), Flag: c.in.Flag, Controls: c.in.Controls,
		Target: model.PlanTarget{Variant: c.in.Variant}}
	spec := root.get("spec")
	spec.checkFields([]string{"strategy", "rollbackWindow", "progressDeadlineSeconds", "progressDeadlineAbort", "paused"},
		[]string{"replicas", "selector", "template", "workloadRef", "revisionHistoryLimit", "minReadySeconds", "restartAt", "analysis"})
	if paused := spec.get("paused"); paused.boolOr(false) {
		paused.reject("the Rollout is paused, and a plan advances as soon as it starts; remove the field, or add a pause step")
	}
	if window := spec.get("rollbackWindow"); window.exists() {
		window.checkFields([]string{"revisions"}, nil)
		if n := c.number(window.get("revisions"), nil); n != 0 { // 0 disables the window
			p.RollbackWindow = &model.RollbackWindow{Completions: n}
		}
	}
	if deadline := spec.get("progressDeadlineSeconds"); deadline.exists() {
		p.ProgressDeadline = model.Duration(int64(c.number(deadline, nil)) * 1000)
	}
	if spec.get("progressDeadlineAbort").boolOr(false) {
		p.OnDeadline = model.OnRollback
	}
	strategy := spec.get("strategy")
	strategy.checkFields([]string{"canary", "blueGreen"}, nil)
	switch {
	case strategy.get("canary").exists():
		c.canary(p, strategy.get("canary"))
	case strategy.get("blueGreen").exists():
		c.blueGreen(p, strategy.get("blueGreen"))
	default:
		strategy.reject("a Rollout needs the strategy canary or blueGreen")
	}
	c.setDryRun(p)
	if len(p.Metrics()) == 0 && len(c.errs) == 0 {
		p.Analysis.None = true
		c.note("the Rollout has no analysis: the plan has `analysis: none` and advances by time alone")
	}
	return p
}

// blueGreen converts the stages before and after the switch. The plan's strategy generates the steps.
func (c *converter) blueGreen(p *model.Plan, f field) {
	f.checkFields(
		[]string{
			"autoPromotionEnabled", "autoPromotionSeconds", "prePromotionAnalysis", "postPromotionAnalysis", "activeService",
			"previewService",
		},
		[]string{
			"previewReplicaCount", "scaleDownDelaySeconds", "scaleDownDelayRevisionLimit", "abortScaleDownDelaySeconds", "antiAffinity",
			"activeMetadata", "previewMetadata", "maxUnavailable",
		},
	)
	if f.get("activeService").exists() || f.get("previewService").exists() {
		c.note("activeService and previewService name Kubernetes services and were left out; the variants of the flag take their place")
	}
	p.Strategy = model.StrategyBlueGreen
	b := &model.BlueGreen{Preview: model.Preview{Segments: c.in.Preview}}
	if len(c.in.Preview) > 0 {
		b.PreviewOnAbort = model.PreviewKeep
	} else {
		c.note("no users get the candidate before the switch; select some with --preview SEGMENT")
	}
	if f.get("autoPromotionEnabled").boolOr(true) {
		// A duration of 0 would require a manual promotion, so an immediate promotion becomes one after a second.
		b.AutoPromote = max(1000, model.Duration(int64(c.number(f.get("autoPromotionSeconds"), nil))*1000))
	}
	if a := f.get("prePromotionAnalysis"); a.exists() {
		b.PreAnalysis = &model.StepAnalysis{Metrics: c.analysis(a)}
	}
	if a := f.get("postPromotionAnalysis"); a.exists() {
		b.PostAnalysis = &model.StepAnalysis{Metrics: c.analysis(a)}
	}
	p.BlueGreen = b
}

// analysis merges the metrics of the templates that f refers to.
func (c *converter) analysis(f field, more ...string) (out []model.Metric) {
	f.checkFields(append([]string{"templates", "templateName", "args", "dryRun", "measurementRetention", "analysisRunMetadata"}, more...),
		nil)
	if f.get("measurementRetention").exists() {
		c.note("measurementRetention was left out: the last 10 are kept")
	}
	if metadata := f.get("analysisRunMetadata"); len(metadata.keys()) > 0 {
		c.note("%s labels Kubernetes objects and was left out", metadata.path)
	}
	references := f.get("templates").items()
	for _, reference := range references {
		reference.checkFields([]string{"templateName", "clusterScope"}, nil)
	}
	if f.get("templateName").exists() { // early releases of Argo Rollouts name one template directly
		references = append(references, f)
	}
	specs := c.templateSpecs(references)
	var declared []field // Argo merges the arguments of all templates of an analysis
	text := ""           // all text that can refer to an argument
	for _, spec := range specs {
		declared = append(declared, spec.get("args").items()...)
		for _, m := range spec.get("metrics").items() {
			text += joinScalars(m.node) + string(charset.Decode(c.in.Providers[m.get("name").text()]))
		}
	}
	patterns := f.get("dryRun").items()
	for _, spec := range specs {
		patterns = append(patterns, spec.get("dryRun").items()...)
		for _, m := range c.template(spec, slices.Concat(declared, spec.get("args").items(), f.get("args").items()), text) {
			if slices.ContainsFunc(out, func(other model.Metric) bool { return other.Name == m.Name }) {
				spec.reject("two metrics are called %q", m.Name)
			}
			out = append(out, m)
		}
	}
	c.markDryRun(patterns, out)
	return out
}

// templateSpecs resolves references to templates, and the references inside those. It returns each template once, so cycles end.
func (c *converter) templateSpecs(references []field) (specs []field) {
	for ; len(references) > 0; references = references[1:] {
		reference := references[0]
		name := reference.get("templateName").text()
		kind, other := "AnalysisTemplate", "ClusterAnalysisTemplate"
		if reference.get("clusterScope").boolOr(false) {
			kind, other = other, kind
		}
		template, ok := c.templates[kind+"/"+name]
		if !ok {
			template, ok = c.templates[other+"/"+name]
		}
		if !ok {
			reference.reject("%s %q not found; add its file or folder with another -f", kind, name)
			continue
		}
		if spec := template.get("spec"); !slices.Contains(specs, spec) {
			specs = append(specs, spec)
			references = append(references, spec.get("templates").items()...)
		}
	}
	return specs
}

// markDryRun records which metrics of one analysis are dry-run. Argo's patterns apply to that analysis only and match substrings.
func (c *converter) markDryRun(patterns []field, metrics []model.Metric) {
	only := map[string]bool{}
	for _, p := range patterns {
		p.checkFields([]string{"metricName"}, nil)
		name := p.get("metricName")
		pattern, err := regexp.Compile(name.text())
		if err != nil {
			name.reject("%q is not a valid regular expression: %v", name.text(), err)
			continue
		}
		some := len(metrics) == 0 // an analysis without metrics is reported elsewhere
		for _, m := range metrics {
			if pattern.MatchString(m.Name) {
				c.reports[m.Name], only[m.Name], some = name, true, true
			}
		}
		if !some {
			name.reject("%q matches no metric of its analysis", name.text())
		}
	}
	for _, m := range metrics {
		c.decides[m.Name] = c.decides[m.Name] || !only[m.Name]
	}
}

// setDryRun lists the dry-run metrics by exact name, because a plan has one list for all analyses and its patterns match whole names.
func (c *converter) setDryRun(p *model.Plan) {
	for _, name := range slices.Sorted(maps.Keys(c.reports)) {
		if c.decides[name] {
			c.reports[name].reject(
				"metric %s is dry-run here but not in another analysis, and a plan has one dryRun list for all; give it another name in a separate template",
				name,
			)
			continue
		}
		p.Analysis.DryRun = append(p.Analysis.DryRun, regexp.QuoteMeta(name))
	}
}

// number parses an integer, which may be quoted. It returns 0 for a missing field.
func (c *converter) number(f field, args map[string]string) int {
	text := substituteArgs(f.text(), args)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		f.reject("%q is not a whole number", text)
		return 0
	}
	return int(n)
}

// parseDuration parses a duration such as 40s or 1h, or a number of seconds.
func (c *converter) parseDuration(f field, args map[string]string) model.Duration {
	text := substituteArgs(f.text(), args)
	if seconds, err := strconv.Atoi(text); err == nil {
		return model.Duration(int64(seconds) * 1000)
	}
	if text == "" {
		return 0
	}
	d, err := duration.Parse(text)
	if err != nil {
		f.reject("%q is not a duration such as 30s or 10m", text)
	}
	return model.Duration(d.Milliseconds())
}

// substituteArgs replaces {{args.NAME}}. Unknown names are kept, because the controller substitutes built-in arguments such as cohort.
func substituteArgs(text string, args map[string]string) string {
	return regexp.MustCompile(`\{\{\s*args\.([A-Za-z0-9_-]+)\s*\}\}`).ReplaceAllStringFunc(text, func(match string) string {
		name := strings.TrimSpace(strings.Trim(match, "{} "))[len("args."):]
		if value, ok := args[name]; ok {
			return value
		}
		return match
	})
}
