package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/agnivade/levenshtein"
	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/transport/auth"
)

// An unknown header, or an unknown parameter of a read, is ignored, because proxies and cache busters add their own. This file rejects
// those that resemble a name of hoist, which would otherwise select a default, such as the wrong environment.

// hoistHeaders are the request headers that a near miss is compared with.
var hoistHeaders = []string{
	auth.HeaderEnvironment, auth.HeaderTenant, auth.HeaderChange, auth.HeaderChangeID, auth.HeaderStartAt, auth.HeaderAutoApply,
	auth.HeaderGuard, auth.HeaderGuardTemplate, auth.HeaderConfirm, auth.HeaderKeepPlans, "Hoist-Comment", "Hoist-Min-Revision",
}

// checkSpelling rejects the near misses of a request. parameters returns the query parameters of its route.
func checkSpelling(r *http.Request, parameters func() []string) error {
	// The senders of alerts and evaluations pass on names that are not theirs.
	if r.URL.Path == TriggerPath || strings.HasSuffix(r.Pattern, "/{key}/evaluate") {
		return nil
	}
	for name := range r.Header {
		if err := checkHeaderSpelling(r, name); err != nil {
			return err
		}
	}
	if !isRead(r) { // checkWriteQuery is stricter
		return nil
	}
	query := r.URL.Query()
	for name := range query {
		if name == "environment" || slices.Contains(parameters(), name) { // the first saves most requests the lookup
			continue
		}
		if meant := findResembled(name, parameters()); meant != "" && !query.Has(meant) {
			return Malformed("?"+name, "unknown query parameter; use "+meant)
		}
	}
	return nil
}

// checkHeaderSpelling rejects a header that is addressed to hoist and resembles another input, unless the request has that input too.
func checkHeaderSpelling(r *http.Request, name string) error {
	// A gateway may add headers such as X-Environment to a kill, but none adds a dry run.
	isForHoist := strings.HasPrefix(strings.TrimPrefix(name, "X-"), "Hoist") || stemOf(name) == "dryrun"
	if !isForHoist || slices.Contains(hoistHeaders, name) {
		return nil
	}
	if meant := findResembled(name, hoistHeaders); meant != "" && r.Header.Get(meant) == "" {
		return Malformed(name, "unknown header; use "+meant)
	}
	if findResembled(name, []string{"dryRun"}) != "" && !r.URL.Query().Has("dryRun") && !isRead(r) {
		return Malformed(name, "unknown header; use the query parameter dryRun=true")
	}
	return nil
}

// findResembled returns the known name that name is a near miss of, or "".
func findResembled(name string, known []string) string {
	stem := stemOf(name)
	if i := slices.IndexFunc(known, func(k string) bool { return stemOf(k) == stem }); i >= 0 {
		return known[i]
	}
	if i := slices.IndexFunc(known, func(k string) bool { return isNearMiss(stem, stemOf(k)) }); i >= 0 {
		return known[i]
	}
	return ""
}

// isNearMiss compares two different stems. The longer the known one is, the more edits it allows.
func isNearMiss(stem, known string) bool {
	switch {
	case known == "environment" && strings.HasPrefix(stem, "env"): // such as env and environmentKey
		return true
	case len(stem) < 4: // cache busters have short names, such as t and rnd
		return false
	case len(known) < 8:
		return levenshtein.ComputeDistance(stem, known) <= 1
	}
	return levenshtein.ComputeDistance(stem, known) <= 2
}

// stemOf returns a name without its case, its separators, and the prefixes X- and Hoist-.
func stemOf(name string) string {
	return strings.TrimPrefix(separators.Replace(strings.TrimPrefix(strings.ToLower(name), "x-")), "hoist")
}

var separators = strings.NewReplacer("-", "", "_", "")

// readParameters returns the query parameters that the reads of a route accept.
func readParameters(pattern string) []string {
	mux := http.NewServeMux()
	mux.Handle(pattern, http.NotFoundHandler())
	names := []string{"environment", "minRevision"}
	for sample, parameters := range documentedReads() {
		if _, matched := mux.Handler(sample); matched == pattern {
			names = append(names, parameters...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// documentedReads returns a sample request for each read in operations.json, with the names of its query parameters.
var documentedReads = sync.OnceValue(func() map[*http.Request][]string {
	var all struct {
		Operations map[string]operation `json:"operations"`
		Parameters map[string]struct {
			Name string `json:"name"`
		} `json:"parameters"`
	}
	if err := json.Unmarshal(operationsJSON, &all); err != nil {
		panic(err) // the file is embedded, and tested
	}
	reads := map[*http.Request][]string{}
	for name, op := range all.Operations {
		if path, isGet := strings.CutPrefix(name, "GET "); isGet {
			sample := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: pathName.ReplaceAllString(path, "x")}}
			for _, key := range op.Query {
				reads[sample] = append(reads[sample], all.Parameters[key].Name)
			}
		}
	}
	return reads
})
