package restapi

import (
	"context"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// REST routes that list, compare and restore the versions of flags, configs and segments.

// versions lists the versions of an item, newest first. It fetches one extra version to detect whether there is a next page.
func (c collection) versions(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	q := r.HTTP.URL.Query()
	before, _, limit, err := auditPage(q)
	if err != nil {
		return nil, err
	}
	if q.Get("limit") == "" {
		limit = operations.DefaultVersions
	}
	found, err := c.ops.VersionPage(ctx, env, c.object, r.Key, before, limit+1, true)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 && before == 0 || len(found) > 0 && !c.ref(r).HasKindOf(found[0]) {
		return nil, operations.KeyNotFound("read history", c.object, r.Key, env)
	}
	out := rest.List[versionBody]{Position: rest.At(r.State)}
	if len(found) > limit || operations.ExceedsVersionBytes(found) {
		found = found[:min(limit, len(found))]
		out.NextCursor = strconv.FormatUint(found[len(found)-1].Revision, 10)
	}
	effects := operations.VersionEffects(r.State, env, c.object, r.Key, found)
	for i, v := range found {
		out.Items = append(out.Items, versionBody{
			v.Revision, effects[i].GetSummary(), formatTime(v.At), actorBodyOf(v.Actor), v.Verb, v.Record, originBodyOf(v.Origin),
		})
	}
	return &rest.Reply{Value: out}, nil
}

// versionBody is one version of an item.
type versionBody struct {
	// Version number, which is the revision of the write that created the version.
	Version uint64 `json:"version"`
	// Describes which users got a different result because of this version. It is absent if the preceding version is no longer in the
	// cluster's replicated state.
	Effect string         `json:"effect,omitempty"`
	At     string         `json:"at"`
	Actor  actorBody      `json:"actor"`
	Verb   string         `json:"verb"`
	Value  jsontext.Value `json:"value"` // The definition, or null for a deletion.
	// The change request or promotion that wrote the version. It is absent for a direct write.
	Origin *originBody `json:"origin,omitzero"`
}

// originBody describes the change request or promotion that made a write. The actor of such a write is the user who applied the request.
type originBody struct {
	ChangeID  string      `json:"changeId"` // The ID of the change request or promotion.
	Authors   []actorBody `json:"authors"`  // The user who opened the request, then those who edited it.
	Approvers []actorBody `json:"approvers"`
	Title     string      `json:"title"`
	Reason    string      `json:"reason,omitempty"`
}

func originBodyOf(o *fsm.ChangeOrigin) *originBody {
	if o == nil {
		return nil
	}
	body := &originBody{ChangeID: o.ChangeID, Title: o.Title, Reason: o.Reason}
	for _, by := range o.Authors {
		body.Authors = append(body.Authors, actorBodyOf(by))
	}
	for _, by := range o.Approvers {
		body.Approvers = append(body.Approvers, actorBodyOf(by))
	}
	return body
}

// compare serves GET /{key}/versions/diff.
func (c collection) compare(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	return c.compareVersions(ctx, r, env)
}

// versionDiffBody compares two versions of an item.
type versionDiffBody struct {
	FromVersion uint64         `json:"fromVersion"`
	ToVersion   uint64         `json:"toVersion"`
	FromValue   jsontext.Value `json:"fromValue"`
	ToValue     jsontext.Value `json:"toValue"`
	Changes     []string       `json:"changes"` // One readable line per change.
	rest.Position
}

// compareVersions returns two versions of an item and a readable list of their differences.
func (c collection) compareVersions(ctx context.Context, r *rest.Call, env *fsm.Environment) (*rest.Reply, error) {
	now := operations.StoredRecord(r.State, r.Scope, c.object, r.Key) // estimates the size of both versions, which are not loaded yet
	if err := c.ops.NewResponseBudget(ctx).Reserve(operations.ShownSize, now, now); err != nil {
		return nil, err
	}
	from, err := c.versionFromQuery(r, env, "from")
	if err != nil {
		return nil, err
	}
	to, err := c.versionFromQuery(r, env, "to")
	if err != nil {
		return nil, err
	}
	return &rest.Reply{
		Value: versionDiffBody{
			from.Revision, to.Revision, from.Record, to.Record,
			manifest.Describe(operations.ContentOf(c.object, from.Record), operations.ContentOf(c.object, to.Record), true),
			rest.At(r.State),
		},
	}, nil
}

// versionFromQuery returns the version that the query parameter name specifies.
func (c collection) versionFromQuery(r *rest.Call, env *fsm.Environment, name string) (fsm.Version, error) {
	revision, err := strconv.ParseUint(r.HTTP.URL.Query().Get(name), 10, 64)
	if err != nil {
		return fsm.Version{}, rest.Malformed(name, "must be a version number, such as 42")
	}
	return c.ops.Version(env, c.ref(r), revision)
}

// restoreRequest selects the version to restore.
type restoreRequest struct {
	// Number of the version to restore.
	Version uint64 `json:"version"`
}

// rollback restores an earlier version.
func (c collection) rollback(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in restoreRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	if in.Version == 0 {
		return nil, operations.FieldProblem("/version", "version.required", "is required: give the version to restore")
	}
	receipt, err := c.ops.Restore(ctx, newRequest(r), c.ref(r), in.Version)
	return c.replyItem(r, receipt, err)
}
