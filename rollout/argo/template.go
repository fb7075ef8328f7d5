package argo

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/rollout"
)

// template converts the metrics of an AnalysisTemplate. whole is the text of all metrics of the analysis, which share their arguments.
func (c *converter) template(spec field, arguments []field, whole string) (out []model.Metric) {
	spec.checkFields([]string{"args", "metrics", "templates", "dryRun", "measurementRetention"}, nil)
	args, hashes := c.arguments(arguments, whole)
	for _, m := range spec.get("metrics").items() {
		out = append(out, c.metric(m, args, hashes))
	}
	for _, name := range slices.Sorted(maps.Keys(args)) {
		switch used := usesArgument(whole, name); {
		case !used:
			c.note("no metric uses the argument %s", name)
		case hashes[name] != "":
			c.note("%s was a pod template hash and is now the name of the %s variant", name, hashes[name])
		}
	}
	return out
}

// usesArgument reports whether text refers to an argument.
func usesArgument(text, argument string) bool {
	return regexp.MustCompile(`\{\{\s*args\.` + regexp.QuoteMeta(argument) + `\s*\}\}`).MatchString(text)
}

// joinScalars concatenates the scalars below a node, to be searched for arguments. It visits each node once, because aliases may repeat a
// node or form a cycle.
func joinScalars(root *yaml.Node) string {
	var text strings.Builder
	seen := map[*yaml.Node]bool{}
	for rest := []*yaml.Node{root}; len(rest) > 0; rest = rest[1:] {
		if n := resolve(rest[0]); n != nil && !seen[n] {
			seen[n] = true
			text.WriteString(n.Value + "\n")
			rest = append(rest, n.Content...)
		}
	}
	return text.String()
}

// arguments merges the given arguments and Input.Args; later values win. A pod template hash is replaced by the name of a variant, and
// hashes maps that argument to "new" or "stable". An argument needs a value only if metrics refers to it.
func (c *converter) arguments(given []field, metrics string) (args, hashes map[string]string) {
	args, hashes = map[string]string{}, map[string]string{}
	from := map[string]field{}
	for _, a := range given {
		a.checkFields([]string{"name", "value", "valueFrom"}, nil)
		name := a.get("name").text()
		_, hasValue := args[name]
		switch value, source := a.get("value"), a.get("valueFrom"); {
		case value.exists():
			args[name] = value.text()
			delete(from, name)
		case source.exists():
			from[name] = source
		case !hasValue && !from[name].exists():
			from[name] = a
		}
	}
	for name, value := range c.in.Args {
		args[name] = value
		delete(from, name)
	}
	for _, name := range slices.Sorted(maps.Keys(from)) {
		source := from[name]
		switch hash, metadata := source.get("podTemplateHashValue").text(), c.fieldRef(source.get("fieldRef").get("fieldPath").text()); {
		case hash == "Latest":
			args[name], hashes[name] = "{{args.candidate}}", "new"
		case hash == "Stable":
			args[name], hashes[name] = "{{args.stable}}", "stable"
		case metadata != "":
			args[name] = metadata
		case usesArgument(metrics, name):
			source.reject("the argument %s has no value here; give one with --arg %s=VALUE", name, name)
		}
	}
	return args, hashes
}

var metadataPath = regexp.MustCompile(`^metadata\.(\w+)(?:\['(.+)'\])?$`)

// fieldRef returns the Rollout's value at a path such as metadata.name or metadata.labels['app'], or "" if it has none.
func (c *converter) fieldRef(path string) string {
	parts := metadataPath.FindStringSubmatch(path)
	if parts == nil {
		return ""
	}
	value := c.rollout.get("metadata").get(parts[1])
	if parts[2] != "" {
		value = value.get(parts[2])
	}
	return value.text()
}

// metric converts one metric. An entry of Input.Providers may replace its provider and other fields.
func (c *converter) metric(f field, args, hashes map[string]string) model.Metric {
	f.checkFields([]string{"name", "interval", "initialDelay", "count", "successCondition", "failureCondition", "failureLimit",
		"inconclusiveLimit", "consecutiveErrorLimit", "consecutiveSuccessLimit", "provider"}, nil)
	m := model.Metric{
		Name:                    f.get("name").text(),
		Interval:                c.parseDuration(f.get("interval"), args),
		InitialDelay:            c.parseDuration(f.get("initialDelay"), args),
		Count:                   c.number(f.get("count"), args),
		SuccessCondition:        substituteArgs(f.get("successCondition").text(), args),
		FailureCondition:        substituteArgs(f.get("failureCondition").text(), args),
		FailureLimit:            c.number(f.get("failureLimit"), args),
		InconclusiveLimit:       c.number(f.get("inconclusiveLimit"), args),
		ConsecutiveSuccessLimit: c.number(f.get("consecutiveSuccessLimit"), args),
	}
	if limit := f.get("consecutiveErrorLimit"); limit.text() != "" {
		n := c.number(limit, args)
		m.ConsecutiveErrorLimit = &n
	}
	if ours, ok := c.in.Providers[m.Name]; ok {
		c.overrideMetric(f, &m, ours, args)
	} else {
		c.provider(f.get("provider"), &m, args)
		if m.Prometheus != nil {
			c.checkQuery(f.get("provider").get("prometheus").get("query"), &m, hashes)
		}
	}
	if m.SuccessCondition+m.FailureCondition == "" && !m.Provider().OwnVerdict {
		f.reject("metric %s has no condition, so its results cannot be evaluated; --provider %s=FILE can add one", m.Name, m.Name)
	}
	if m.NoData == "" && regexp.MustCompile(`isNaN|isNil|default|len\(result\)`).MatchString(m.SuccessCondition+m.FailureCondition) {
		m.NoData = model.NoDataWait
		c.note("metric %s evaluated empty results in Argo; it now waits for data, because a query that selects the canary's pods "+
			"finds nothing (noData: evaluate restores that)", m.Name)
	}
	c.setScope(&m)
	return m
}

// setScope marks a metric as global if its query does not select the cohort.
func (c *converter) setScope(m *model.Metric) {
	if m.Scope == "" && m.Provider().Unscoped {
		m.Scope = model.ScopeGlobal
		c.note("metric %s is not scoped: its query covers all users, so a bad candidate is diluted; select {{args.cohort}} in it", m.Name)
	}
}

// overrideMetric replaces the provider, and any other fields that the document sets, in a metric.
func (c *converter) overrideMetric(f field, m *model.Metric, document []byte, args map[string]string) {
	value, err := manifest.Value(charset.Decode(document))
	var data []byte
	if err == nil {
		data, err = json.Marshal(substituteArgsDeep(value, args))
	}
	own := *m
	own.SuccessCondition, own.FailureCondition = "", ""
	if err == nil {
		err = rollout.ParseMetric(data, &own)
	}
	if err != nil {
		f.reject("--provider %s: %v", m.Name, err)
		return
	}
	if own.SuccessCondition+own.FailureCondition == "" && !own.Provider().OwnVerdict {
		own.SuccessCondition, own.FailureCondition = m.SuccessCondition, m.FailureCondition
	}
	own.Name = m.Name
	*m = own
}

// substituteArgsDeep substitutes arguments in every string of a decoded document, in place.
func substituteArgsDeep(value any, args map[string]string) any {
	switch value := value.(type) {
	case string:
		return substituteArgs(value, args)
	case []any:
		for i := range value {
			value[i] = substituteArgsDeep(value[i], args)
		}
	case map[string]any:
		for name := range value {
			value[name] = substituteArgsDeep(value[name], args)
		}
	}
	return value
}
