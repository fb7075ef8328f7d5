package argo

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/rollout"
)

// Input is what is converted, and what Argo's form does not name.
type Input struct {
	File      string // only for messages
	Data      []byte
	Rollout   string // metadata.name; needed when the file has several
	Flag      string
	Seat      string            // what the rollout controls: "default" or "rule:ID"
	Variant   string            // the target
	Preview   []string          // segments that see a blue-green candidate first
	Lenient   bool              // leave out what is about pods, with a note
	Args      map[string]string // for arguments that come from fields
	Providers map[string][]byte // per metric, YAML or JSON: fields of a metric that replace Argo's, among them its provider
}

// Convert gives the plan and what is worth knowing about it. Errors are Refusals, or the plan's own problems.
func Convert(in Input) (*fsm.Plan, []string, error) {
	c := &converter{in: in, templates: map[string]field{}, reports: map[string]field{}, decides: map[string]bool{}}
	data := manifest.Text(in.Data)
	nodes, err := documents(data)
	if err != nil {
		line, _, why := manifest.Syntax(data, err)
		return nil, nil, Refusals{{in.File, max(line, 1), "", why}}
	}
	root, ok := c.find(nodes)
	if !ok {
		return nil, c.notes, c.refusals
	}
	plan := c.plan(root)
	if len(c.refusals) > 0 {
		return nil, c.notes, c.refusals
	}
	if problems := rollout.Check(plan); len(problems) > 0 {
		return nil, c.notes, problems
	}
	return plan, c.notes, nil
}

// converter reads on after a refusal, so that one run names everything that is in the way.
type converter struct {
	in        Input
	templates map[string]field // analysis templates of the file, by name
	reports   map[string]field // metrics that decide nothing in one analysis, and its dryRun
	decides   map[string]bool  // metrics that decide in one
	notes     []string
	refusals  Refusals
}

func (c *converter) note(text string, args ...any) {
	if line := fmt.Sprintf(text, args...); !slices.Contains(c.notes, line) {
		c.notes = append(c.notes, line)
	}
}

// find sorts the documents: templates by name, the rollout, and the rest with a note.
func (c *converter) find(nodes []*yaml.Node) (root field, ok bool) {
	var names []string
	for _, n := range nodes {
		doc := field{c: c, node: n}
		name := doc.get("metadata").get("name").text()
		switch kind := doc.get("kind").text(); kind {
		case "Rollout":
			names = append(names, name)
			if c.in.Rollout == "" || c.in.Rollout == name {
				root, ok = doc, true
			}
		case "AnalysisTemplate", "ClusterAnalysisTemplate":
			c.templates[name] = doc
		default:
			c.note("%s %s has no meaning for flags and was skipped", kind, name)
		}
	}
	switch {
	case len(names) == 0:
		c.refusals = append(c.refusals, Refusal{c.in.File, 1, "kind", "the file has no Rollout"})
	case len(names) > 1 && c.in.Rollout == "":
		c.refusals = append(c.refusals, Refusal{c.in.File, 1, "metadata.name", "the file has several Rollouts; choose one with --rollout: " + strings.Join(names, ", ")})
	case !ok:
		c.refusals = append(c.refusals, Refusal{c.in.File, 1, "metadata.name", "no Rollout is called " + c.in.Rollout})
	}
	return root, ok && len(c.refusals) == 0
}

// plan converts the Rollout itself. Every level names the members that it reads; field.only refuses or notes the others.
func (c *converter) plan(root field) *fsm.Plan {
	p := &fsm.Plan{Kind: fsm.PlanKind, Name: root.get("metadata").get("name").text(), Flag: c.in.Flag, Seat: c.in.Seat,
		Target: fsm.PlanTarget{Variant: c.in.Variant}}
	spec := root.get("spec")
	spec.only([]string{"strategy", "rollbackWindow", "progressDeadlineSeconds", "progressDeadlineAbort"},
		[]string{"replicas", "selector", "template", "workloadRef", "revisionHistoryLimit", "minReadySeconds", "paused", "restartAt", "analysis"})
	if window := spec.get("rollbackWindow"); window.exists() {
		window.only([]string{"revisions"}, nil)
		if n := c.number(window.get("revisions"), nil); n != 0 { // 0 is no window
			p.RollbackWindow = &fsm.RollbackWindow{Landings: n}
		}
	}
	if deadline := spec.get("progressDeadlineSeconds"); deadline.exists() {
		p.ProgressDeadline = fsm.Duration(int64(c.number(deadline, nil)) * 1000)
	}
	if spec.get("progressDeadlineAbort").yes(false) {
		p.OnDeadline = fsm.OnRollback
	}
	strategy := spec.get("strategy")
	strategy.only([]string{"canary", "blueGreen"}, nil)
	switch {
	case strategy.get("canary").exists():
		c.canary(p, strategy.get("canary"))
	case strategy.get("blueGreen").exists():
		c.blueGreen(p, strategy.get("blueGreen"))
	default:
		strategy.refuse("a Rollout needs the strategy canary or blueGreen")
	}
	c.dryRun(p)
	if len(p.Metrics()) == 0 {
		p.Analysis.None = true
		c.note("the Rollout has no analysis: the plan says `analysis: none` and goes on by time alone")
	}
	for i, s := range p.Steps { // nothing is behind a last raise but the completion
		if i == len(p.Steps)-1 && s.SetWeight != nil {
			field{c: c, node: strategy.get("canary").get("steps").node, path: "spec.strategy.canary.steps"}.refuse(
				"the last step raises the weight and nothing follows it; add a pause or an analysis after it")
		}
	}
	return p
}

// canary converts the steps and the analysis behind them.
func (c *converter) canary(p *fsm.Plan, f field) {
	f.only([]string{"steps", "analysis"}, []string{"maxSurge", "maxUnavailable", "canaryService", "stableService", "canaryMetadata",
		"stableMetadata", "antiAffinity", "scaleDownDelaySeconds", "abortScaleDownDelaySeconds", "dynamicStableScale",
		"minPodsPerReplicaSet", "scaleDownDelayRevisionLimit", "trafficRouting", "pingPong", "replicaProgressThreshold"})
	starting := c.number(f.get("analysis").get("startingStep"), nil)
	first := starting
	for i, s := range f.get("steps").items() {
		s.only([]string{"setWeight", "pause", "analysis"}, []string{"setCanaryScale"})
		if !s.get("setCanaryScale").exists() {
			p.Steps = append(p.Steps, c.step(s))
		} else if i < starting { // it is left out, and those behind it move up
			first--
		}
	}
	if a := f.get("analysis"); a.exists() {
		metrics := c.analysis(a, "startingStep")
		p.Analysis.Background = &fsm.Background{StartingStep: first, Metrics: metrics}
		for _, m := range metrics {
			if m.Count > 0 {
				c.note("metric %s has a count: its run starts again at each raise (repeat: perWeight)", m.Name)
			}
		}
	}
}

// step converts one step of a canary.
//
//	Argo                            plan
//	setWeight: 20                   setWeight: 20
//	pause: {duration: 10m}          hold: 10m
//	pause: {}                       hold: {}, which a person ends
//	analysis: {templates: […]}      analysis: {metrics: […]}
func (c *converter) step(s field) (out fsm.Step) {
	switch {
	case s.get("setWeight").exists():
		weight := fsm.Percent(c.number(s.get("setWeight"), nil) * 1000)
		out.SetWeight = &weight
	case s.get("pause").exists():
		s.get("pause").only([]string{"duration"}, nil)
		given := s.get("pause").get("duration")
		out.Hold = &fsm.Hold{For: c.span(given, nil)}
		if given.text() != "" && out.Hold.For == 0 { // a hold without a time waits for a person
			out.Hold.For = 1000
			c.note("%s is %s and became a hold of 1s: two setWeight steps need a wait between them", given.path, given.text())
		}
	case s.get("analysis").exists():
		out.Analysis = &fsm.StepAnalysis{Metrics: c.analysis(s.get("analysis"))}
	}
	return out
}

// blueGreen converts the stages around the one switch. The steps between them follow from the strategy.
func (c *converter) blueGreen(p *fsm.Plan, f field) {
	f.only([]string{"autoPromotionEnabled", "autoPromotionSeconds", "prePromotionAnalysis", "postPromotionAnalysis", "activeService", "previewService"},
		[]string{"previewReplicaCount", "scaleDownDelaySeconds", "scaleDownDelayRevisionLimit", "abortScaleDownDelaySeconds", "antiAffinity",
			"activeMetadata", "previewMetadata", "maxUnavailable"})
	if f.get("activeService").exists() || f.get("previewService").exists() {
		c.note("activeService and previewService name Kubernetes services and were left out; the variants of the flag take their place")
	}
	p.Strategy = fsm.StrategyBlueGreen
	b := &fsm.BlueGreen{Preview: fsm.Preview{Segments: c.in.Preview}}
	if len(c.in.Preview) > 0 {
		b.PreviewOnAbort = fsm.PreviewKeep
	} else {
		c.note("nobody sees the candidate before the switch; --preview SEGMENT names who does")
	}
	if f.get("autoPromotionEnabled").yes(true) {
		// Without a time a person would have to promote, so a promotion at once becomes one after a second.
		b.AutoPromote = max(1000, fsm.Duration(int64(c.number(f.get("autoPromotionSeconds"), nil))*1000))
	}
	if a := f.get("prePromotionAnalysis"); a.exists() {
		b.PreAnalysis = &fsm.StepAnalysis{Metrics: c.analysis(a)}
	}
	if a := f.get("postPromotionAnalysis"); a.exists() {
		b.PostAnalysis = &fsm.StepAnalysis{Metrics: c.analysis(a)}
	}
	p.BlueGreen = b
}

// analysis merges the metrics of the templates that are named.
func (c *converter) analysis(f field, more ...string) (out []fsm.Metric) {
	f.only(append([]string{"templates", "args", "dryRun", "measurementRetention"}, more...), nil)
	if f.get("measurementRetention").exists() {
		c.note("measurementRetention was left out: the last 10 are kept")
	}
	patterns := f.get("dryRun").items()
	for _, t := range f.get("templates").items() {
		t.only([]string{"templateName", "clusterScope"}, nil)
		template, ok := c.templates[t.get("templateName").text()]
		if !ok {
			t.refuse("the file has no AnalysisTemplate %q; append it after a line with ---", t.get("templateName").text())
			continue
		}
		patterns = append(patterns, template.get("spec").get("dryRun").items()...)
		for _, m := range c.template(template.get("spec"), f.get("args")) {
			if slices.ContainsFunc(out, func(other fsm.Metric) bool { return other.Name == m.Name }) {
				t.refuse("two metrics are called %q", m.Name)
			}
			out = append(out, m)
		}
	}
	c.dry(patterns, out)
	return out
}

// dry notes which metrics of one analysis only report. Argo's patterns belong to that analysis and match a part of a name.
func (c *converter) dry(patterns []field, metrics []fsm.Metric) {
	only := map[string]bool{}
	for _, p := range patterns {
		p.only([]string{"metricName"}, nil)
		name := p.get("metricName")
		pattern, err := regexp.Compile(name.text())
		if err != nil {
			name.refuse("%q is not a valid regular expression: %v", name.text(), err)
			continue
		}
		some := len(metrics) == 0 // something else is wrong then
		for _, m := range metrics {
			if pattern.MatchString(m.Name) {
				c.reports[m.Name], only[m.Name], some = name, true, true
			}
		}
		if !some {
			name.refuse("%q matches no metric of its analysis", name.text())
		}
	}
	for _, m := range metrics {
		c.decides[m.Name] = c.decides[m.Name] || !only[m.Name]
	}
}

// dryRun writes the names down: a plan has one list for every analysis, and its patterns match whole names.
func (c *converter) dryRun(p *fsm.Plan) {
	for _, name := range slices.Sorted(maps.Keys(c.reports)) {
		if c.decides[name] {
			c.reports[name].refuse("the metric %s only reports here and decides in another analysis, but a plan has one dryRun for all; give it another name in a separate template", name)
			continue
		}
		p.Analysis.DryRun = append(p.Analysis.DryRun, regexp.QuoteMeta(name))
	}
}

// number reads a whole number, written as one or as text; 0 when there is none.
func (c *converter) number(f field, args map[string]string) int {
	text := fill(f.text(), args)
	if text == "" {
		return 0
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		f.refuse("%q is not a whole number", text)
	}
	return n
}

// span reads 40s, 1h or a number of seconds.
func (c *converter) span(f field, args map[string]string) fsm.Duration {
	text := fill(f.text(), args)
	if seconds, err := strconv.Atoi(text); err == nil {
		return fsm.Duration(int64(seconds) * 1000)
	}
	if text == "" {
		return 0
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		f.refuse("%q is not a duration such as 30s or 10m", text)
	}
	return fsm.Duration(d.Milliseconds())
}

// fill substitutes {{args.NAME}}. Unknown names stay: the controller fills in its own, such as cohort, when it measures.
func fill(text string, args map[string]string) string {
	return regexp.MustCompile(`\{\{\s*args\.([A-Za-z0-9_-]+)\s*\}\}`).ReplaceAllStringFunc(text, func(match string) string {
		name := strings.TrimSpace(strings.Trim(match, "{} "))[len("args."):]
		if value, ok := args[name]; ok {
			return value
		}
		return match
	})
}
