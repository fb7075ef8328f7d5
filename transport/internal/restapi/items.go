package restapi

import (
	"context"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	"github.com/hoistflags/hoist/internal/format/schemabounds"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// configPath is the common REST prefix of flags, configs, segments and the resources that manage them.
const configPath = "/api/v1/config"

// collection serves one kind of item: flags, configs or segments.
type collection struct {
	ops    operations.Items
	places *source.ServedEnvironments
	path   string
	object model.ObjectKind // object kind in the log, where configs count as flags
	kind   evaluator.Kind   // flag or config; empty for segments
}

// itemRoutes returns the routes of the three collections. Their bodies are the definitions of package evaluator, as in a manifest.
func itemRoutes(ops operations.Items, places *source.ServedEnvironments) (out []rest.Route) {
	flags := collection{ops, places, configPath + "/feature-flags", model.ObjectFlag, evaluator.KindFlag}
	configs := collection{ops, places, configPath + "/configs", model.ObjectFlag, evaluator.KindConfig}
	segments := collection{ops, places, configPath + "/segments", model.ObjectSegment, ""}
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	for _, c := range []collection{flags, configs, segments} {
		put, drop := auth.Permission{Verb: fsm.PutFlag{}.Verb()}, auth.Permission{Verb: fsm.DeleteFlag{}.Verb()}
		if c.object == model.ObjectSegment {
			put, drop = auth.Permission{Verb: fsm.PutSegment{}.Verb()}, auth.Permission{Verb: fsm.DeleteSegment{}.Verb()}
		}
		out = append(out, []rest.Route{
			rest.On("GET "+c.path, read, c.list),
			rest.On("POST "+c.path, put, c.create),
			rest.On("GET "+c.path+"/{key}", read, c.get),
			rest.On("PUT "+c.path+"/{key}", put, c.put),
			rest.On("DELETE "+c.path+"/{key}", drop, c.delete),
			rest.On("GET "+c.path+"/{key}/{part}", read, c.serveSubresource),
			rest.On("GET "+c.path+"/{key}/versions/diff", read, c.compare),
			rest.On("POST "+c.path+"/{key}/rollback", auth.Permission{Verb: fsm.Restore{Object: c.object}.Verb()}, c.rollback),
		}...)
	}
	return append(out, []rest.Route{
		// the result reveals the matching rule
		rest.On("POST "+flags.path+"/{key}/evaluate", auth.Permission{Verb: fsm.VerbExplain}, flags.evaluate),
		rest.On("POST "+flags.path+"/{key}/toggle", auth.Permission{Verb: fsm.SetEnabled{}.Verb()}, flags.toggle),
		rest.On("POST "+flags.path+"/{key}/kill", auth.Permission{Verb: fsm.Kill{}.Verb()}, flags.kill),
		rest.On("POST "+flags.path+"/{key}/unkill", auth.Permission{Verb: fsm.Unkill{}.Verb(), ByApply: true}, flags.unkill),
		rest.On("GET "+configPath+"/stale", read, flags.listStale),
		rest.On("GET "+configs.path+"/export", read, configs.export),
		rest.On("POST "+configs.path+"/import", auth.Permission{Verb: fsm.Batch{}.Verb()}, configs.importConfigs),
	}...)
}

// serveSubresource serves GET /{key}/versions and /{key}/enabled. /tag/{tag} has the same shape and comes first, so a flag with the key
// "tag" cannot use these two paths.
func (c collection) serveSubresource(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	part, flags := r.HTTP.PathValue("part"), c.kind == evaluator.KindFlag
	switch {
	case flags && r.Key == "tag":
		return c.list(ctx, r)
	case part == "versions":
		return c.versions(ctx, r)
	case flags && part == "enabled":
		return c.enabled(ctx, r)
	}
	return nil, &model.Error{Kind: model.KindNotFound, Detail: "path not found; an item supports versions, versions/diff and rollback"}
}

// serverFields are the read-only fields of an item. They are ignored in requests.
type serverFields struct {
	// Key of the environment. The server sets this field, and ignores it in requests.
	Environment string `json:"environment"`
	// Revision at which this object last changed. It is ignored in requests.
	ObjectRevision uint64 `json:"objectRevision"`
	// Revision at which this object was created. It is ignored in requests.
	CreatedRevision uint64 `json:"createdRevision"`
	// When this object last changed. It is ignored in requests.
	UpdatedAt      string `json:"updatedAt"`
	*rest.Position        // nil in a list
	// True while the flag's kill switch is on. It is ignored in requests.
	Killed *bool `json:"killed,omitzero"`
	// Lists what overrides the flag's definition, such as a rollout or the kill switch. It is ignored in requests.
	Exposures []string `json:"exposures,omitzero"`
}

// itemJSON returns the JSON of a definition together with its serverFields.
func (c collection) itemJSON(env *fsm.Environment, r *fsm.FlagRecord, overrides []model.Override, at *rest.Position) jsontext.Value {
	known := serverFields{
		Environment:     env.Key(),
		ObjectRevision:  r.Revision,
		CreatedRevision: r.Created,
		UpdatedAt:       formatTime(r.UpdatedAt),
		Position:        at,
	}
	if c.object == model.ObjectFlag {
		killed := wire.Killed(overrides)
		known.Killed, known.Exposures = &killed, []string{}
		for _, x := range overrides {
			known.Exposures = append(known.Exposures, x.Owner)
		}
	}
	return rest.Extend(r.Record, known)
}

// serverFieldNames are the JSON names of serverFields.
var serverFieldNames = []string{"environment", "objectRevision", "createdRevision", "updatedAt", "killed", "exposures", "epoch", "revision"}

// itemDefinition is the flag, config or segment in a request.
type itemDefinition struct {
	key     string
	flag    *evaluator.Flag
	segment *evaluator.Segment
}

// decodeDefinition decodes a body. It drops the read-only fields, so that a GET response can be edited and sent back. A non-empty key
// overrides the body's. A config may omit kind and type.
func (c collection) decodeDefinition(body []byte, key string) (itemDefinition, error) {
	fields := map[string]jsontext.Value{}
	if err := rest.DecodeObject(body, &fields); err != nil {
		return itemDefinition{}, err
	}
	for _, name := range serverFieldNames {
		delete(fields, name)
	}
	if key != "" {
		fields["key"] = evaluator.String(key).AppendJSON(nil)
	}
	if c.kind == evaluator.KindConfig {
		inferConfigFields(fields)
	}
	record, err := json.Marshal(fields, json.Deterministic(true))
	if err != nil {
		return itemDefinition{}, err
	}
	if c.object == model.ObjectSegment {
		segment, err := evaluator.DecodeSegment(record)
		if err != nil {
			return itemDefinition{}, err
		}
		return itemDefinition{key: segment.Key, segment: segment}, nil
	}
	flag, err := evaluator.DecodeFlag(record)
	if err == nil {
		schemabounds.Clamp(flag)
	}
	if err != nil {
		return itemDefinition{}, err
	}
	if operations.KindOf(flag) != c.kind {
		return itemDefinition{}, evaluator.Problems{
			{Field: "/kind", Code: "flag.kind", Message: "this path accepts only items of kind " + string(c.kind)},
		}
	}
	return itemDefinition{key: flag.Key, flag: flag}, nil
}

// inferConfigFields sets a config's missing kind and derives its missing type from the value.
func inferConfigFields(fields map[string]jsontext.Value) {
	if _, ok := fields["kind"]; !ok {
		fields["kind"] = jsontext.Value(`"config"`)
	}
	if _, ok := fields["type"]; ok {
		return
	}
	types := map[jsontext.Kind]string{'"': `"string"`, '0': `"number"`, 't': `"boolean"`, 'f': `"boolean"`, '{': `"object"`}
	if name, ok := types[fields["value"].Kind()]; ok {
		fields["type"] = jsontext.Value(name)
	}
}

// list returns a page of items, sorted by key.
func (c collection) list(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	q := r.HTTP.URL.Query()
	filter, size, err := listFilter(r)
	if err != nil {
		return nil, err
	}
	filter.Kind = string(c.kind)
	records, budget := env.Flags(), c.ops.NewResponseBudget(ctx)
	if c.object == model.ObjectSegment {
		records = segmentRecords(env)
	}
	out, last := rest.List[jsontext.Value]{Position: rest.At(r.State)}, ""
	records = records[operations.PageStart(len(records), q.Get("cursor"), func(i int) string { return records[i].Key }):]
	if err := budget.AwaitPage(operations.ShownSize, records, size); err != nil { // the filter decodes each record
		return nil, err
	}
	for _, record := range records {
		if c.object == model.ObjectSegment { // a segment is decoded even if it does not match
			if err := budget.Reserve(operations.SentSize, record.Record); err != nil {
				return nil, err
			}
		}
		if !c.matches(filter, env, record) {
			continue
		}
		if len(out.Items) == size { // another match exists, so there is a next page
			out.NextCursor = operations.PageToken(last)
			break
		}
		if err := budget.Reserve(operations.SentSize, record.Record); err != nil {
			return nil, err
		}
		out.Items = append(out.Items, c.itemJSON(env, record, env.Overrides(record.Key), nil))
		last = record.Key
	}
	return &rest.Reply{Value: out, Revision: env.Revision()}, nil
}

func segmentRecords(env *fsm.Environment) []*fsm.FlagRecord {
	segments := env.Segments()
	out := make([]*fsm.FlagRecord, len(segments))
	for i, s := range segments {
		out[i] = (*fsm.FlagRecord)(s)
	}
	return out
}

func (c collection) matches(filter *hoistv1.ListFlagsRequest, env *fsm.Environment, record *fsm.FlagRecord) bool {
	if c.object == model.ObjectSegment {
		s := (*fsm.SegmentRecord)(record).Segment()
		return model.MatchKey(filter.GetKeyPattern(), s.Key) && operations.ContainsQuery(filter.GetQuery(), s.Key, s.Name, s.Description)
	}
	return operations.MatchesFlagFilter(filter, record.Flag(), env.Overrides(record.Key))
}

// listFilter parses the query into a ListFlagsRequest and a page size, so that REST and Connect filter identically.
func listFilter(r *rest.Call) (*hoistv1.ListFlagsRequest, int, error) {
	q := r.HTTP.URL.Query()
	out := &hoistv1.ListFlagsRequest{Query: q.Get("query"), Tags: q["tag"], Owner: q.Get("owner"), KeyPattern: q.Get("key")}
	var err error
	out.IncludeArchived, err = rest.Bool(r.HTTP, "archived")
	if err != nil {
		return nil, 0, err
	}
	if r.Key == "tag" {
		out.Tags = append(out.Tags, r.HTTP.PathValue("part"))
	}
	if q.Get("enabled") != "" {
		enabled, err := rest.Bool(r.HTTP, "enabled")
		if err != nil {
			return nil, 0, err
		}
		out.Enabled = &enabled
	}
	size, err := rest.Limit(r)
	return out, size, err
}

// get returns one item. An override changes the body but not the definition's revision, so it makes the reply volatile.
func (c collection) get(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, record, err := operations.FindItem(r.State, c.ref(r))
	if err != nil {
		return nil, err
	}
	if err := c.ops.NewResponseBudget(ctx).Reserve(operations.ShownSize, record.Record); err != nil {
		return nil, err
	}
	overrides := env.Overrides(r.Key)
	at := rest.At(r.State)
	return &rest.Reply{Body: c.itemJSON(env, record, overrides, &at), Revision: record.Revision, Volatile: len(overrides) > 0}, nil
}

// create returns 201, or 409 if the item exists.
func (c collection) create(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	item, err := c.decodeDefinition(r.Body, "")
	if err != nil {
		return nil, err
	}
	r.Key, r.Options.ExpectedRevision = item.key, new(uint64) // revision 0: the item must not exist
	out, err := c.putDefinition(ctx, r, item)
	if err != nil {
		return nil, err
	}
	return markCreated(out, c.path+"/"+r.Key), nil
}

// put creates or replaces an item. It rejects a body whose key differs from the path's.
func (c collection) put(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	item, err := c.decodeDefinition(r.Body, "")
	if item.key == "" { // the key is missing or the body is invalid; retry with the path's key
		item, err = c.decodeDefinition(r.Body, r.Key)
	}
	if err != nil {
		return nil, err
	}
	if item.key != r.Key {
		return nil, operations.FieldProblem("/key", "key.path", "must equal the key in the path, "+strconv.Quote(r.Key))
	}
	out, err := c.putDefinition(ctx, r, item)
	if err == nil && out.Fresh {
		markCreated(out, c.path+"/"+r.Key)
	}
	return out, err
}

// delete deletes an item of this collection. The flag routes cannot delete a config, nor the reverse.
func (c collection) delete(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	receipt, err := c.ops.Delete(ctx, newDeleteRequest(r), c.ref(r))
	return c.replyItem(r, receipt, err)
}

// ref returns the item that the path of a call names.
func (c collection) ref(r *rest.Call) operations.ItemRef {
	return operations.ItemRef{Scope: r.Scope, Object: c.object, Key: r.Key, Kind: c.kind}
}

func (c collection) putDefinition(ctx context.Context, r *rest.Call, item itemDefinition) (*rest.Reply, error) {
	if item.segment != nil {
		receipt, err := c.ops.PutSegment(ctx, newRequest(r), r.Scope, item.segment)
		return c.replyItem(r, receipt, err)
	}
	req := newRequest(r)
	req.KnowsDisabledRules = knownfields.Has(r.HTTP.Header, knownfields.RuleDisabled) || hasDisabledField(r.Body)
	receipt, err := c.ops.PutFlag(ctx, req, r.Scope, item.flag)
	if err == nil && receipt.GetChangeId() == "" { // the body has no field for the findings in the state
		warnings.AddFindings(receipt, c.ops.After(c.ref(r), receipt).FlagState().GetFindings())
	}
	return c.replyItem(r, receipt, err)
}

// hasDisabledField reports whether a rule in the JSON of a flag has the field disabled, with either value.
func hasDisabledField(body []byte) bool {
	type rule struct {
		Disabled *bool `json:"disabled"`
	}
	var flag struct {
		Rules []rule `json:"rules"`
	}
	return json.Unmarshal(body, &flag) == nil && slices.ContainsFunc(flag.Rules, func(r rule) bool { return r.Disabled != nil })
}

// replyItem returns the item as of the receipt's write, also on a retry. For a deleted item the reply has only the epoch and revision.
func (c collection) replyItem(r *rest.Call, receipt *hoistv1.Receipt, err error) (*rest.Reply, error) {
	if err != nil || receipt.GetChangeId() != "" {
		return replyReceipt(receipt, err)
	}
	out, w := receiptOnly(receipt), c.ops.After(c.ref(r), receipt)
	out.Fresh = w.Created
	if w.Record != nil {
		out.Body = c.itemJSON(w.Environment, w.Record, w.Overrides, new(receiptPosition(receipt)))
		out.Revision, out.Volatile = w.Record.Revision, len(w.Overrides) > 0
	}
	return out, nil
}
