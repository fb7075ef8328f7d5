package argo

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/rollout"
)

// template reads an AnalysisTemplate with the arguments it is given.
func (c *converter) template(spec, given field) (out []fsm.Metric) {
	spec.only([]string{"args", "metrics", "dryRun", "measurementRetention"}, nil)
	args, hashes := c.arguments(spec.get("args"), given)
	whole := scalars(spec.get("metrics").node)
	for _, m := range spec.get("metrics").items() {
		whole += string(manifest.Text(c.in.Providers[m.get("name").text()]))
		out = append(out, c.metric(m, args, hashes))
	}
	for _, name := range slices.Sorted(maps.Keys(args)) {
		switch used := names(whole, name); {
		case !used:
			c.note("no metric uses the argument %s", name)
		case hashes[name] != "":
			c.note("%s was the hash of pods; queries now look for the name of the %s variant: the label they select must carry it", name, hashes[name])
		}
	}
	return out
}

// names tells whether a text names an argument.
func names(text, argument string) bool {
	return regexp.MustCompile(`\{\{\s*args\.` + regexp.QuoteMeta(argument) + `\s*\}\}`).MatchString(text)
}

// scalars joins the texts below a node, to be searched for arguments. Each node counts once: aliases may repeat it, or form a cycle.
func scalars(root *yaml.Node) string {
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

// arguments merges those of the template, the Rollout and the caller; the later wins. An argument that was a pod template hash becomes
// the name of a variant, and hashes says which: "new" or "stable".
func (c *converter) arguments(own, given field) (args, hashes map[string]string) {
	args, hashes = map[string]string{}, map[string]string{}
	from := map[string]field{}
	for _, list := range []field{own, given} {
		for _, a := range list.items() {
			a.only([]string{"name", "value", "valueFrom"}, nil)
			name := a.get("name").text()
			if value := a.get("value"); value.exists() {
				args[name] = value.text()
				delete(from, name)
				continue
			}
			if source := a.get("valueFrom"); source.exists() {
				from[name] = source
			} else if _, known := args[name]; !known {
				from[name] = a
			}
		}
	}
	for name, value := range c.in.Args {
		args[name] = value
		delete(from, name)
	}
	for name, source := range from {
		switch source.get("podTemplateHashValue").text() {
		case "Latest":
			args[name], hashes[name] = "{{args.candidate}}", "new"
		case "Stable":
			args[name], hashes[name] = "{{args.stable}}", "stable"
		default:
			source.refuse("the argument %s has no value here; give one with --arg %s=VALUE", name, name)
		}
	}
	return args, hashes
}

// metric converts one metric. The caller's file may replace its provider, and with it whatever else it names.
func (c *converter) metric(f field, args, hashes map[string]string) fsm.Metric {
	f.only([]string{"name", "interval", "initialDelay", "count", "successCondition", "failureCondition", "failureLimit",
		"inconclusiveLimit", "consecutiveErrorLimit", "consecutiveSuccessLimit", "provider"}, nil)
	m := fsm.Metric{Name: f.get("name").text(), Interval: c.span(f.get("interval"), args), InitialDelay: c.span(f.get("initialDelay"), args),
		Count: c.number(f.get("count"), args), SuccessCondition: fill(f.get("successCondition").text(), args),
		FailureCondition: fill(f.get("failureCondition").text(), args), FailureLimit: c.number(f.get("failureLimit"), args),
		InconclusiveLimit:       c.number(f.get("inconclusiveLimit"), args),
		ConsecutiveSuccessLimit: c.number(f.get("consecutiveSuccessLimit"), args)}
	if limit := f.get("consecutiveErrorLimit"); limit.text() != "" {
		n := c.number(limit, args)
		m.ConsecutiveErrorLimit = &n
	}
	provider := scalars(f.get("provider").node)
	if ours, ok := c.in.Providers[m.Name]; ok {
		c.replace(f, &m, ours, args)
		provider = string(manifest.Text(ours))
	} else {
		c.provider(f.get("provider"), &m, args)
	}
	if m.SuccessCondition+m.FailureCondition == "" && m.BurnRate == nil && m.Outcomes == nil {
		f.refuse("metric %s has no condition, so its answers mean nothing; --provider %s=FILE can give it one", m.Name, m.Name)
	}
	if m.NoData == "" && regexp.MustCompile(`isNaN|isNil|default|len\(result\)`).MatchString(m.SuccessCondition+m.FailureCondition) {
		m.NoData = fsm.NoDataEvaluate
		for name := range hashes {
			if names(provider, name) { // the label may not carry the variant yet, and nothing found is no success
				m.NoData = fsm.NoDataWait
				c.note("metric %s judged an empty answer, too; it waits for data now, because its query selected pods (noData: evaluate is as before)", m.Name)
			}
		}
	}
	c.scope(&m)
	return m
}

// scope says that a metric covers everybody when its query does not select the cohort.
func (c *converter) scope(m *fsm.Metric) {
	if m.Outcomes != nil || m.Traffic != nil { // both tell the variants apart by themselves
		return
	}
	text := ""
	if m.Prometheus != nil {
		text = m.Prometheus.Query
	}
	if m.Web != nil {
		text = m.Web.URL
	}
	if m.BurnRate != nil {
		text = m.BurnRate.Bad
	}
	if m.Scope == "" && !strings.Contains(text, "{{args.cohort}}") && !strings.Contains(text, "{{args.candidate}}") {
		m.Scope = fsm.ScopeGlobal
		c.note("metric %s is not scoped: its query covers everybody, so a bad candidate is diluted; select {{args.cohort}} in it", m.Name)
	}
}

// replace takes the provider, and whatever else of a metric it names, from the caller's file.
func (c *converter) replace(f field, m *fsm.Metric, document []byte, args map[string]string) {
	value, err := manifest.Value(manifest.Text(document))
	var data []byte
	if err == nil {
		data, err = json.Marshal(filled(value, args))
	}
	own := *m
	own.SuccessCondition, own.FailureCondition = "", ""
	if err == nil {
		err = rollout.ParseMetric(data, &own)
	}
	if err != nil {
		f.refuse("--provider %s: %v", m.Name, err)
		return
	}
	if own.SuccessCondition+own.FailureCondition == "" && own.BurnRate == nil && own.Outcomes == nil {
		own.SuccessCondition, own.FailureCondition = m.SuccessCondition, m.FailureCondition
	}
	own.Name = m.Name
	*m = own
}

// filled puts arguments into every text of a document.
func filled(value any, args map[string]string) any {
	switch value := value.(type) {
	case string:
		return fill(value, args)
	case []any:
		for i := range value {
			value[i] = filled(value[i], args)
		}
	case map[string]any:
		for name := range value {
			value[name] = filled(value[name], args)
		}
	}
	return value
}

// provider converts the providers that both systems have, and refuses the others by name.
func (c *converter) provider(f field, m *fsm.Metric, args map[string]string) {
	for _, name := range f.members() {
		if name != "prometheus" && name != "web" {
			f.get(name).refuse("hoist has no provider %s; give metric %s a supported one with --provider %s=FILE", name, m.Name, m.Name)
			return
		}
	}
	if prom := f.get("prometheus"); prom.exists() {
		prom.only([]string{"address", "query", "timeout"}, nil)
		m.Prometheus = &fsm.Prometheus{Address: fill(prom.get("address").text(), args), Query: fill(prom.get("query").text(), args),
			Timeout: c.span(prom.get("timeout"), args)}
	}
	if web := f.get("web"); web.exists() {
		web.only([]string{"url", "jsonPath", "timeoutSeconds"}, nil)
		m.Web = &fsm.Web{URL: fill(web.get("url").text(), args), JSONPath: strings.TrimSuffix(strings.TrimPrefix(fill(web.get("jsonPath").text(), args), "{"), "}"),
			Timeout: c.span(web.get("timeoutSeconds"), args)}
	}
	if m.Prometheus == nil && m.Web == nil {
		f.refuse("metric %s has no provider", m.Name)
	}
}
