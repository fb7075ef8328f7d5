package operations

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

// Request is a write as the caller sent it. A retry is recognized by its request ID and fingerprint, not by the resulting command, because
// that command can depend on state that has changed since.
type Request struct {
	Caller    auth.Caller
	Options   *hoistv1.WriteOptions // may be nil
	MustExist bool                  // a put of a flag or segment fails instead of creating it

	IdempotencyKey string // of a REST write, whose caller knows only this key and not the request ID that is derived from it

	KnowsDisabledRules bool // the client knows Rule.Disabled, so a put of a flag without that field enables the rule on purpose

	CopiesMissing bool // a put has the stored `missing` only because it edits a copy; see fsm.Environment.CompleteSplits
	IsMerged      bool // a put has the result of [Manifests.Merge]

	fingerprint []byte
	anonymous   bool // no token is required, because the caller has the bootstrap secret

	changeNotes *string // notes for the approvers if the write becomes a change request; set by the command builder, and may be nil

	isFromFiles bool // the write is an apply of a manifest
	prunesFlags bool // that apply deletes the flags that the manifest lacks

	setsDefault bool // the write sets the default of its flag, even if that is unchanged

	resumesPlans bool // see WithResume

	keepsFlagsInUse bool // the builder of the command has dealt with the removals of flags in use, so they need no confirmation

	confirmedRemovals []string // the keys of the flags that the write may remove although they are in use

	objects namedObjects // what the write asks for, if its command omits the objects that need no change
}

// NewRequest returns a request that is identified by the given strings, of which there must be at least one.
func NewRequest(caller auth.Caller, options *hoistv1.WriteOptions, identity ...string) Request {
	return Request{Caller: caller, Options: options, fingerprint: fingerprint(identity...)}
}

// WriteRequest is a request message that has write options.
type WriteRequest interface {
	proto.Message
	GetWrite() *hoistv1.WriteOptions
}

// NewMessageRequest returns a request that is identified by its procedure, scope and message. It first clears the request ID, comment and
// dry-run option in r, which do not identify a write.
func NewMessageRequest(caller auth.Caller, procedure string, r WriteRequest) (Request, error) {
	req := Request{Caller: caller, Options: proto.CloneOf(r.GetWrite())}
	if opts := r.GetWrite(); opts != nil { // the clone keeps them
		opts.RequestId, opts.Comment, opts.DryRun = "", "", false
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
	if err != nil {
		return Request{}, err
	}
	scope := caller.Scope(auth.EnvironmentOf(r))
	req.fingerprint = fingerprintWith(body, procedure, scope.Tenant, scope.Environment)
	return req, nil
}

// fingerprint returns the first 16 bytes of the SHA-256 of the length-prefixed strings.
func fingerprint(texts ...string) []byte {
	last := len(texts) - 1
	return fingerprintWith([]byte(texts[last]), texts[:last]...)
}

// fingerprintWith is like fingerprint with last as the final string. It does not copy last, which can be large.
func fingerprintWith(last []byte, texts ...string) []byte {
	var b []byte
	for _, text := range texts {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	h := sha256.New()
	h.Write(binary.AppendUvarint(b, uint64(len(last))))
	h.Write(last)
	return h.Sum(nil)[:16]
}

// commandBuilder produces the command of a write. Use fixedCommand or computedCommand to create one.
type commandBuilder struct {
	build      func(*fsm.State) (fsm.Command, error)
	readsState bool
	// selectsFlags is set if build reads the state only to select the flags of a kill or an unkill. The rest of its command is then the
	// same for a replay.
	selectsFlags bool
	// isMitigation is set if the command will be one. build may then be called again after the write has failed; see writer.mitigate.
	isMitigation bool
	// isLate is set if build leaves out the stops that have been ended in its state. The proposal must then be rejected after a further
	// end.
	isLate bool

	// flagRevision, if not nil, receives from build the revision of the flag that its PutFlag copies. A direct write then expects that
	// revision, so that it cannot overwrite a concurrent edit.
	flagRevision *uint64
}

// checkedThrough returns [fsm.Proposal.CheckedThrough] for the command that was built from a state.
func (b commandBuilder) checkedThrough(state *fsm.State) uint64 {
	if !b.isLate {
		return 0
	}
	seq, _ := state.AuditHead()
	return seq
}

// fixedCommand returns the commandBuilder of a request that does not depend on the state.
func fixedCommand(c fsm.Command) commandBuilder {
	return commandBuilder{build: func(*fsm.State) (fsm.Command, error) { return c, nil }, isMitigation: isMitigation(c)}
}

// computedCommand returns the commandBuilder of a request that depends on the state. build receives a state that contains every
// acknowledged write, which costs a quorum round trip. It is not called for a replayed request, so all reads of the state
// belong inside it. Its errors are stored under the request ID, like those of fsm.Apply.
func computedCommand(build func(*fsm.State) (fsm.Command, error)) commandBuilder {
	return commandBuilder{build: build, readsState: true}
}

// setDefaultComment sets the audit comment if the caller has sent none. The write does not warn if it has to shorten or clean this
// comment, because the text is also stored in a field of its own.
func (r *Request) setDefaultComment(comment string) {
	if r.Options == nil {
		r.Options = &hoistv1.WriteOptions{}
	}
	if r.Options.GetComment() == comment { // the CLI sends its --comment in both fields
		r.Options.Comment = ""
	}
	comment, _ = freetext.Normalize(comment, freetext.Comment)
	r.Options.Comment = cmp.Or(r.Options.GetComment(), comment)
}

// replaceChangeContent makes a write that names a change request replace the request's content instead of adding to it.
func (r *Request) replaceChangeContent() {
	if r.Options.GetChangeId() != "" {
		r.Options.ReplaceChange = true
	}
}

// unbatched returns the commands of a batch, or else the command itself.
func unbatched(cmd fsm.Command) []fsm.Command {
	if batch, isBatch := cmd.(fsm.Batch); isBatch {
		return batch.Commands
	}
	return []fsm.Command{cmd}
}
