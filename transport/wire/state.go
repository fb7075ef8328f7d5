package wire

import (
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// killOwner is the owner name of a kill override.
const killOwner = "kill"

// Killed reports whether a flag's overrides include a kill.
func Killed(exposures []model.Override) bool {
	for _, x := range exposures {
		if x.Owner == killOwner {
			return true
		}
	}
	return false
}

// EncodeFlagState converts a stored flag and its overrides, which the API calls exposures, to a message. Findings depend on now, because a
// temporary flag can expire.
func EncodeFlagState(r *fsm.FlagRecord, flag *evaluator.Flag, exposures []model.Override, now time.Time) *hoistv1.FlagState {
	m := &hoistv1.FlagState{
		Flag: EncodeFlag(flag), Revision: r.Revision, CreatedRevision: r.Created, UpdatedAt: millis(r.UpdatedAt),
		Killed: Killed(exposures), Findings: EncodeProblems(append(lintWithOverrides(flag, exposures), flag.LintExpiry(now)...)),
	}
	for _, x := range exposures {
		exposure := &hoistv1.Exposure{Owner: x.Owner, Revision: x.Revision, At: millis(x.At), By: EncodeActor(x.By), Reason: x.Reason}
		if x.Schedule != nil && x.Progress.State != "" {
			exposure.Reason = x.ScheduleStatus()
		}
		if x.Result != nil && !x.Result.Equal(model.KillResultOf(flag)) {
			exposure.ServedVariant = new(x.Result.Variant)
		}
		m.Exposures = append(m.Exposures, exposure)
	}
	return m
}

// lintWithOverrides lints a flag, but does not report a variant as unserved if an experiment, a rollout or a schedule serves it.
func lintWithOverrides(flag *evaluator.Flag, overrides []model.Override) evaluator.Problems {
	var served []string
	for _, o := range overrides {
		if o.Effect == nil {
			continue
		}
		served = append(served, model.ServedBy(o.Effect.Serve)...)
		for _, ring := range o.Effect.Rings {
			served = append(served, model.ServedBy(ring.Serve)...)
		}
	}
	findings := lint.Flag(flag)
	for i, v := range flag.Variants {
		if slices.Contains(served, v.Key) {
			findings = slices.DeleteFunc(findings, func(p evaluator.Problem) bool {
				return p.Code == "lint.unserved" && p.Field == "/variants/"+strconv.Itoa(i)
			})
		}
	}
	return findings
}

// EncodeSegmentState converts a stored segment to a message. segment is the part of its definition to include.
func EncodeSegmentState(r *fsm.SegmentRecord, segment *evaluator.Segment, referrers []string) *hoistv1.SegmentState {
	return &hoistv1.SegmentState{
		Segment: EncodeSegment(segment), Revision: r.Revision, CreatedRevision: r.Created, UpdatedAt: millis(r.UpdatedAt),
		Referrers: referrers,
	}
}

// EncodeActor turns an actor into a message.
func EncodeActor(a model.Actor) *hoistv1.Actor {
	return &hoistv1.Actor{Kind: a.Kind, Id: a.ID, Email: a.Email, TokenId: a.Token, Owner: a.Owner}
}

// EncodeOrigin converts the origin of a write to a message. It returns nil for nil.
func EncodeOrigin(o *fsm.ChangeOrigin) *hoistv1.ChangeOrigin {
	if o == nil {
		return nil
	}
	m := &hoistv1.ChangeOrigin{ChangeId: o.ChangeID, Title: o.Title, Reason: o.Reason}
	for _, by := range o.Authors {
		m.Authors = append(m.Authors, EncodeActor(by))
	}
	for _, by := range o.Approvers {
		m.Approvers = append(m.Approvers, EncodeActor(by))
	}
	return m
}

// EncodeVersion converts a historical version of an item to a message.
func EncodeVersion(v fsm.Version) *hoistv1.Version {
	return &hoistv1.Version{
		Revision: v.Revision, At: millis(v.At), Actor: EncodeActor(v.Actor), Verb: v.Verb, Record: v.Record, Origin: EncodeOrigin(v.Origin),
	}
}

// EncodeAudit converts an audit event to a message.
func EncodeAudit(a model.Audit) *hoistv1.AuditRow {
	return &hoistv1.AuditRow{
		Seq: a.Seq, Revision: a.Index, At: millis(a.At), Actor: EncodeActor(a.Actor), RequestId: a.RequestID,
		Tenant: a.Tenant, Environment: a.Environment, Verb: a.Verb, Target: a.Target,
		Before: a.Before, After: a.After, Reason: a.Reason, Hash: a.Hash, CorrelationId: a.Correlation, Approvals: a.Approvals,
	}
}

// EncodeProblems turns problems into messages, in order.
func EncodeProblems(list evaluator.Problems) []*hoistv1.Problem {
	var out []*hoistv1.Problem
	for _, p := range list {
		out = append(out, &hoistv1.Problem{Field: p.Field, Code: p.Code, Message: p.Message,
			Informational: phrase.IsInformationalFinding(p.Code, p.Message)})
	}
	return out
}

// EncodeResult converts an evaluation result to a message. flag is nil if it was not found.
func EncodeResult(key string, flag *evaluator.Compiled, r evaluator.Result) *hoistv1.Evaluation {
	m := &hoistv1.Evaluation{
		Key: key, Variant: r.Variant, Reason: string(r.Reason), RuleId: r.RuleID, Label: r.Label,
		ErrorCode: string(r.ErrorCode), ErrorDetail: r.Detail,
	}
	if r.ErrorCode != "" {
		m.Reason = string(evaluator.ReasonError)
	}
	if r.HasValue {
		m.Value = EncodeValue(r.Value)
	}
	if flag != nil && len(flag.Metadata()) > 0 {
		m.Metadata = make(map[string]*structpb.Value, len(flag.Metadata()))
		for _, member := range flag.Metadata() {
			m.Metadata[member.Name] = EncodeValue(member.Value)
		}
	}
	return m
}

func millis(ms int64) *timestamppb.Timestamp { return timestamppb.New(time.UnixMilli(ms)) }
