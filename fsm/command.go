package fsm

import (
	"maps"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Command is one state change. The API or the leader builds it, EncodeCommand encodes it for a Proposal, and every server applies it from
// the log. Only this package can define commands. Commands are values, not pointers.
//
// A command's type, descriptor and methods are declared together. DESIGN.md explains how to add one.
type Command interface {
	Verb() string              // name in audit events and permissions, such as "flag.put"
	target() model.Target      // the object that it acts on
	descriptor() *descriptor   // its entry in the command table
	check() evaluator.Problems // validation that needs no state
	apply(d *draft) error      // makes the change, inside the target's environment unless the command is wide
}

// TargetOf returns the object that a command acts on.
func TargetOf(c Command) model.Target { return c.target() }

// descriptor is a command's entry in the command table.
type descriptor struct {
	number uint64                             // type number in the log; a released number never changes its meaning
	rights rights                             // required permission for each verb that the command can have
	edits  bool                               // changes definitions or increases exposure, so a protected environment rejects it
	system bool                               // cluster housekeeping, with no request row and no audit event
	decode func(body []byte) (Command, error) // decodes the body in the log
}

// rights maps verbs to the permissions that they require.
type rights map[string]model.Permission

// Optional interfaces of commands.
type (
	// batchable commands can be part of a Batch, and therefore of a change request.
	batchable interface {
		Command
		in(s model.Scope) batchable            // returns the command with the given scope
		diff(env *Environment, d *CommandDiff) // completes the description that DiffCommand began
	}
	// wide commands act on several environments or on none. The draft opens no environment for them.
	wide interface{ wide() bool }
	// holder is a command with nested commands, each of which needs the same permission as on its own.
	holder interface{ nestedCommands(s *State) []Command }
	// versioned commands need a minimum state version, which may depend on their optional fields.
	versioned interface{ since() int }
	// sometimesEdits replaces descriptor.edits for commands where the answer depends on the action or the policy.
	sometimesEdits interface{ edits(model.Governance) bool }
	// reasoned commands have their own reason field.
	reasoned interface{ reason() string }
	// encoder is a command that encodes its own body. All others are plain JSON.
	encoder interface{ encode() ([]byte, error) }
)

// commandDescriptors returns the table of all commands. The log identifies a command by its descriptor's number, so the order is
// irrelevant.
func commandDescriptors() []*descriptor {
	return []*descriptor{
		&leaderEstablishedDescriptor,
		&raiseVersionDescriptor,
		&checksumDescriptor,
		&createTenantDescriptor,
		&createEnvironmentDescriptor,
		&putFlagDescriptor,
		&deleteFlagDescriptor,
		&setEnabledDescriptor,
		&setArchivedDescriptor,
		&killDescriptor,
		&unkillDescriptor,
		&putSegmentDescriptor,
		&deleteSegmentDescriptor,
		&restoreDescriptor,
		&batchDescriptor,
		&stageDescriptor,
		&commitDescriptor,
		&startRolloutDescriptor,
		&moveRolloutDescriptor,
		&measuredDescriptor,
		&judgeGatesDescriptor,
		&killRolloutsDescriptor,
		&freezeDescriptor,
		&unfreezeDescriptor,
		&putScheduleDescriptor,
		&dropScheduleDescriptor,
		&moveScheduleDescriptor,
		&bootstrapTokenDescriptor,
		&createTokenDescriptor,
		&revokeTokenDescriptor,
		&fireTriggerDescriptor,
		&settleNoticesDescriptor,
		&putBudgetDescriptor,
		&budgetMeasuredDescriptor,
		&switchScheduleDescriptor,
		&noteUseDescriptor,
		&refuseDescriptor,
		&setPolicyDescriptor,
		&orderEnvironmentsDescriptor,
		&openChangeDescriptor,
		&editChangeDescriptor,
		&openPromotionDescriptor,
		&moveChangeDescriptor,
		&requestReviewDescriptor,
		&putMetricDescriptor,
		&deleteMetricDescriptor,
		&putExperimentDescriptor,
		&moveExperimentDescriptor,
		&deleteExperimentDescriptor,
		&recordOutcomesDescriptor,
		&putRouteDescriptor,
		&deleteRouteDescriptor,
		&reportRoutesDescriptor,
		&openSessionDescriptor,
		&closeSessionDescriptor,
		&signInDescriptor,
		&tellNoticesDescriptor,
		&editMembersDescriptor,
		&deleteEnvironmentDescriptor,
		&deleteTenantDescriptor,
		&putTemplateDescriptor,
		&deleteTemplateDescriptor,
		&revertDescriptor,
		&endGuardDescriptor,
		&offboardMemberDescriptor,
		&putNotificationTargetDescriptor,
		&deleteNotificationTargetDescriptor,
		&testNotificationTargetDescriptor,
		&reencryptTargetsDescriptor,
	}
}

// commands maps type numbers to descriptors, and permissions maps verbs to permissions. init fills both, to avoid an initialization cycle:
// decoders of nested commands use the table.
var (
	commands    = map[uint64]*descriptor{}
	permissions = map[string]model.Permission{}
)

func init() {
	for _, r := range commandDescriptors() {
		commands[r.number] = r
		maps.Copy(permissions, r.rights)
	}
	maps.Copy(permissions, otherRights())
}

// either returns yes if b is true, and otherwise no.
func either(b bool, yes, no string) string {
	if b {
		return yes
	}
	return no
}
