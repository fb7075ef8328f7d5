package argo

import (
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// provider converts the Prometheus and web providers, and rejects the others by name.
func (c *converter) provider(f field, m *model.Metric, args map[string]string) {
	for _, name := range f.keys() {
		if name != "prometheus" && name != "web" {
			f.get(name).reject("hoist has no provider %s; give metric %s a supported one with --provider %s=FILE", name, m.Name, m.Name)
			return
		}
	}
	if prom := f.get("prometheus"); prom.exists() {
		prom.checkFields([]string{"address", "query", "timeout", "headers", "authentication", "insecure"}, nil)
		c.connectionSettings(prom)
		m.Prometheus = &model.Prometheus{
			Address: substituteArgs(prom.get("address").text(), args),
			Query:   substituteArgs(prom.get("query").text(), args),
			Timeout: c.parseDuration(prom.get("timeout"), args),
		}
	}
	if web := f.get("web"); web.exists() {
		web.checkFields([]string{"url", "jsonPath", "timeoutSeconds", "method", "headers", "authentication", "insecure"}, nil)
		c.connectionSettings(web)
		if method := web.get("method"); method.text() != "" && !strings.EqualFold(method.text(), "GET") {
			method.reject("%s is not converted: write a web provider with source and body, and pass it as --provider %s=FILE",
				method.text(), m.Name)
		}
		m.Web = &model.Web{
			URL:      substituteArgs(web.get("url").text(), args),
			JSONPath: jsonPath(substituteArgs(web.get("jsonPath").text(), args)),
			Timeout:  c.parseDuration(web.get("timeoutSeconds"), args),
		}
	}
	if m.Prometheus == nil && m.Web == nil {
		f.reject("metric %s has no provider", m.Name)
	}
}

// connectionSettings reports the settings of a provider that hoist keeps on its servers. Plans are readable by all viewers, so they
// hold no credentials.
func (c *converter) connectionSettings(provider field) {
	report := func(f field, remedy string) {
		if c.in.Lenient {
			c.note("%s was left out: %s", f.path, remedy)
		} else {
			f.reject("%s, then convert with --lenient", remedy)
		}
	}
	if headers := provider.get("headers"); len(headers.items()) > 0 {
		report(headers, "set the headers for this address in the servers' metrics_file")
	}
	// Manifests read from a cluster contain empty objects for every authentication method.
	if authentication := provider.get("authentication"); authentication.hasValue() {
		report(authentication, "set credentials for this address in the servers' metrics_file")
	}
	if insecure := provider.get("insecure"); insecure.boolOr(false) {
		report(insecure, "hoist always verifies certificates; add the CA to the servers' outbound_ca_file")
	}
}

// jsonPath converts a Kubernetes JSONPath template, such as {.ok} or {$.ok}, to a path of a plan.
func jsonPath(template string) string {
	path := strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(template), "{"), "}"))
	if strings.HasPrefix(path, ".") || strings.HasPrefix(path, "[") {
		return "$" + path
	}
	return path
}
