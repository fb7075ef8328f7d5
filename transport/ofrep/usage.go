package ofrep

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
)

// A client that evaluates in bulk can report which results it reads. This extends OFREP, and the browser SDK uses it.
const (
	usagePath = "usage"
	// reportsUsage is the query parameter with which a bulk request announces reports.
	reportsUsage     = "reportsUsage=true"
	maxReportedReads = 1000
)

// bulkReadOf returns the kind of a bulk request.
func bulkReadOf(r *http.Request) usage.BulkRead {
	for parameter := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if parameter == reportsUsage {
			return usage.ReportingRequest
		}
	}
	return usage.Request
}

// serveUsage counts each reported read as one evaluation. Client tokens are public, so a report can count only what an evaluation could.
func (hd *Handler) serveUsage(w http.ResponseWriter, r *http.Request, v caller) {
	var report struct {
		Reads  []struct{ Flag, Variant string }
		Errors bool // the page reports its uncaught errors
	}
	body, err := limit.ReadInto(nil, r.Body, MaxBulkBody)
	if err != nil || json.Unmarshal(body, &report) != nil || len(report.Reads) == 0 || len(report.Reads) > maxReportedReads {
		hd.fail(w, v.scope, http.StatusBadRequest, "", evaluator.ErrorParse,
			`invalid report: expected {"reads":[{"flag":KEY,"variant":KEY}]} with 1 to 1,000 reads and at most `+formatKiB(MaxBulkBody))
		return
	}
	p, err := hd.awaitEnvironment(r, v)
	if err != nil {
		hd.unavailable(w, v.scope, "", err)
		return
	}
	snapshot, application := p.Live.Snapshot(), v.application(r)
	for _, read := range report.Reads {
		flag, _, ok := snapshot.Flag(read.Flag)
		switch {
		case hd.Environments.Federated[v.scope].Of(read.Flag) != nil: // its source has counted the bulk request
		case !ok || !v.Sees(flag):
			p.Usage.NotFound(application, read.Flag, flag, nil)
		default:
			if !slices.ContainsFunc(flag.Outcomes(), func(r *evaluator.Result) bool { return r.Variant == read.Variant }) {
				read.Variant = ""
			}
			p.Use.Named(flag)
			p.Usage.Evaluated(application, flag, read.Variant, nil)
			if report.Errors {
				p.Usage.ReportsErrors(application, flag.Key())
			}
		}
	}
	p.Usage.Reported(application)
	hd.writeJSON(w, v.scope, http.StatusOK, []byte("{}"))
}
