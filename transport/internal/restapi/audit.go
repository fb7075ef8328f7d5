package restapi

import (
	"context"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// auditPath is the REST path of the audit log, which is listed newest first, and of item versions.

const auditPath = configPath + "/audit"

// maxSkip limits the offset that the page parameter can reach. Cursors have no such limit.
const maxSkip = 10_000

// auditAPI serves the audit log and the versions of items.
type auditAPI struct{ ops *operations.Operations }

// routes returns the routes of the audit log and of item versions. Most are the same list with a filter taken from the path.
func (a auditAPI) routes() []rest.Route {
	// listEvents checks the permission for its filter.
	read, config := auth.Permission{Verb: fsm.VerbReadTenant}, auth.Permission{Verb: fsm.VerbReadConfig}
	about := func(set func(*model.AuditFilter, *rest.Call)) func(context.Context, *rest.Call) (*rest.Reply, error) {
		return func(_ context.Context, c *rest.Call) (*rest.Reply, error) { return a.listEvents(c, set) }
	}
	item := about(func(w *model.AuditFilter, c *rest.Call) { w.Target = auditTarget(model.ObjectFlag, c.Key) })
	return []rest.Route{
		rest.On("GET "+auditPath, read, about(nil)),
		rest.On("GET "+auditPath+"/range", read, about(nil)),
		rest.On("GET "+auditPath+"/search", read, about(nil)),
		rest.On("GET "+auditPath+"/config/{key}", read, item),
		rest.On("GET "+auditPath+"/flags/{key}", read, item),
		rest.On("GET "+auditPath+"/user/{id}", read, about(func(w *model.AuditFilter, c *rest.Call) { w.User = c.HTTP.PathValue("id") })),
		rest.On("GET "+auditPath+"/versions/{key}", config, a.auditVersions),
		rest.On("GET "+auditPath+"/versions/{key}/diff", config, a.auditDiff),
		rest.On("GET "+auditPath+"/verify", auth.Permission{Verb: fsm.VerbReadAudit}, a.auditVerify),
	}
}

// auditTarget returns the Target of the audit events about an object.
func auditTarget(object model.ObjectKind, key string) string { return string(object) + "/" + key }

// auditQuery parses the filters in the query. The environment header is not a filter, because the audit log belongs to the tenant.
func auditQuery(tenant string, q url.Values) (model.AuditFilter, error) {
	want := model.AuditFilter{Tenant: tenant, Environment: q.Get("environment"), KeyPattern: q.Get("key"), User: q.Get("user"),
		Correlation: q.Get("correlationId"), Verb: q.Get("verb")}
	if flag := q.Get("flag"); flag != "" {
		want.Target = auditTarget(model.ObjectFlag, flag)
	}
	for name, at := range map[string]*int64{"start": &want.From, "end": &want.Until} {
		text := q.Get(name)
		if text == "" {
			continue
		}
		t, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return want, rest.Malformed(name, "must be a time such as 2026-11-21T09:00:00Z")
		}
		*at = t.UnixMilli()
	}
	if want.Until > 0 && want.Until <= want.From {
		return want, rest.Malformed("end", "must be after start")
	}
	return want, nil
}

// auditPage parses the pagination parameters: cursor and limit, or a zero-based page and size.
func auditPage(q url.Values) (before uint64, skip, limit int, err error) {
	field, page := "limit", 0
	if q.Has("size") {
		field = "size"
	}
	if text := q.Get("page"); text != "" {
		if page, err = strconv.Atoi(text); err != nil || page < 0 {
			return 0, 0, 0, rest.Malformed("page", "must be a page number, starting at 0")
		}
	}
	asked := int64(0)
	if size := q.Get(field); size != "" {
		if asked, err = strconv.ParseInt(size, 10, 32); err != nil || asked <= 0 {
			return 0, 0, 0, rest.Malformed(field, "must be between 1 and 1000")
		}
	}
	if limit, err = rest.PageSize(field, int32(asked)); err != nil {
		return 0, 0, 0, err
	}
	if page > maxSkip/limit { // divide, because the product could overflow
		return 0, 0, 0, rest.Malformed("page",
			"page cannot skip more than "+strconv.Itoa(maxSkip)+" events; continue with cursor=nextCursor")
	}
	skip = page * limit
	if text := q.Get("cursor"); text != "" {
		if before, err = strconv.ParseUint(text, 10, 64); err != nil || before == 0 {
			return 0, 0, 0, rest.Malformed("cursor", "must be the nextCursor of the previous page")
		}
	}
	return before, skip, limit, nil
}

// listEvents returns one page of audit events. It fetches one extra event to detect whether there is a next page.
func (a auditAPI) listEvents(r *rest.Call, set func(*model.AuditFilter, *rest.Call)) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	want, err := auditQuery(r.Caller.Tenant, q)
	if err != nil {
		return nil, err
	}
	if set != nil {
		set(&want, r)
	}
	before, skip, limit, err := auditPage(q)
	if err != nil {
		return nil, err
	}
	query, err := a.ops.Audit.Query(r.HTTP.Context(), r.State, r.Caller, want, operations.AuditOptions{})
	if err != nil {
		return nil, err
	}
	rows, err := query.Newest(r.HTTP.Context(), before, skip+limit+1)
	if err != nil {
		return nil, err
	}
	seq, hash := r.State.AuditHead()
	out := auditList{Position: rest.At(r.State), Head: auditHead{hash, seq}}
	if len(rows) > skip+limit {
		rows = rows[:skip+limit]
		out.NextCursor = strconv.FormatUint(rows[len(rows)-1].Seq, 10)
	}
	for i := min(skip, len(rows)); i < len(rows); i++ {
		out.Items = append(out.Items, auditBodyOf(&rows[i].Audit))
	}
	return &rest.Reply{Value: out}, nil
}

// REST bodies of the audit log.
type (
	auditList struct {
		Items []auditBody `json:"items"`
		rest.Position
		// Sequence number and hash of the newest event in the audit log.
		Head auditHead `json:"head"`
		// Send this value as the parameter `cursor` to get the next page. It is absent on the last page.
		NextCursor string `json:"nextCursor,omitempty"`
	}
	auditHead struct {
		Hash string `json:"hash"`
		Seq  uint64 `json:"seq"`
	}
	auditBody struct {
		// Sequence number of the event in the audit log.
		Seq      uint64    `json:"seq"`
		Revision uint64    `json:"revision"`
		At       string    `json:"at"`
		Actor    actorBody `json:"actor"`
		// The kind of write, such as flag.put.
		Verb string `json:"verb"`
		// The object that was written, such as flag/checkout.
		Target        string   `json:"target"`
		Tenant        string   `json:"tenant,omitempty"`
		Environment   string   `json:"environment,omitempty"`
		RequestID     string   `json:"requestId,omitempty"`
		CorrelationID string   `json:"correlationId,omitempty"`
		Before        string   `json:"before,omitempty"` // Hash of the object before the change.
		After         string   `json:"after,omitempty"`  // Hash of the object after the change.
		Reason        string   `json:"reason,omitempty"`
		Approvals     []string `json:"approvals,omitempty"`
		Hash          string   `json:"hash"` // Chained hash of this audit event and all earlier ones.
	}
	// actorBody identifies the actor of a change and the token that was used.
	actorBody struct {
		Email   string `json:"email,omitempty"`
		ID      string `json:"id,omitempty"`
		Owner   string `json:"owner,omitempty"`
		TokenID string `json:"tokenId,omitempty"`
		Type    string `json:"type"`
	}
)

func auditBodyOf(row *model.Audit) auditBody {
	out := auditBody{
		row.Seq, row.Index, formatTime(row.At), actorBodyOf(row.Actor), row.Verb, row.Target, row.Tenant, row.Environment, row.RequestID,
		row.Correlation, row.Before, row.After, row.Reason, nil, row.Hash,
	}
	if row.Approvals != "" {
		out.Approvals = strings.Split(row.Approvals, ",")
	}
	return out
}

// auditItem returns the collection of the key in the path, which can name a flag, config or segment. A flag takes precedence, even a
// deleted one, because its versions are kept.
func (a auditAPI) auditItem(r *rest.Call) (collection, *fsm.Environment, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return collection{}, nil, err
	}
	c := collection{ops: a.ops.Items, object: model.ObjectFlag}
	if found, err := a.ops.Audit.Versions(env, model.ObjectFlag, r.Key, 0, 1); err != nil || len(found) == 0 {
		c.object = model.ObjectSegment
	}
	return c, env, nil
}

func (a auditAPI) auditVersions(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	c, _, err := a.auditItem(r)
	if err != nil {
		return nil, err
	}
	return c.versions(ctx, r)
}

func (a auditAPI) auditDiff(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	c, env, err := a.auditItem(r)
	if err != nil {
		return nil, err
	}
	return c.compareVersions(ctx, r, env)
}

// auditFinding is an inconsistency in the audit log.
type auditFinding struct {
	Seq   uint64 `json:"seq"`
	Where string `json:"where"`
	Why   string `json:"why"`
}

// auditReport is the result of verifying the hash chain.
type auditReport struct {
	// True if the verification found no inconsistency in the audit log.
	Sound    bool           `json:"sound"`
	Rows     uint64         `json:"rows"` // Number of audit events that were verified.
	First    uint64         `json:"first"`
	Last     uint64         `json:"last"`
	Hash     string         `json:"hash"`
	Findings []auditFinding `json:"findings"`
	// The audit events up to this sequence number were deleted because they were older than the setting archive_retention.
	Expired uint64 `json:"expired,omitzero"`
	// Time of the newest deleted audit event, whose sequence number is `expired`.
	ExpiredAt string `json:"expiredAt,omitempty" jsonschema:"format=date-time"`
	rest.Position
}

func (a auditAPI) auditVerify(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	report, err := a.ops.Audit.Verify(ctx, r.State)
	if err != nil {
		return nil, err
	}
	out := auditReport{
		len(report.Findings) == 0, report.Events, report.First, report.Last, report.Hash, nil, report.Expired,
		operations.TimeText(report.ExpiredAt), rest.At(r.State),
	}
	for _, f := range report.Findings {
		out.Findings = append(out.Findings, auditFinding{f.Seq, f.Where, f.Why})
	}
	return &rest.Reply{Value: out}, nil
}
