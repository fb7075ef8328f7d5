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
	Verb() string                   // name in audit events and permissions, such as "flag.put"
	target() model.Target           // the object that it acts on
	descriptor() *commandDescriptor // its entry in the command table
	check() evaluator.Problems      // validation that needs no state
	apply(d *draft) error           // makes the change, inside the target's environment unless it spans environments
}

// TargetOf returns the object that a command acts on.
func TargetOf(c Command) model.Target { return c.target() }

// commandDescriptor is a command's entry in the command table.
type commandDescriptor struct {
	number           uint64                             // type number in the log; a released number never changes its meaning
	permissions      verbPermissions                    // required permission for each verb that the command can have
	editsEnvironment bool                               // changes definitions or increases exposure, so a protected environment rejects it
	startsGuard      bool                               // can be guarded, and the guard starts in its own entry
	isMergeable      bool                               // in a change request, it is merged with the later versions of its item
	system           bool                               // cluster housekeeping, with no request row and no audit event
	decode           func(body []byte) (Command, error) // decodes the body in the log
}

// verbPermissions maps verbs to the permissions that they require.
type verbPermissions map[string]model.Permission

// Optional interfaces of commands.
type (
	// batchable commands can be part of a Batch, and therefore of a change request.
	batchable interface {
		Command
		scopedTo(s model.Scope) batchable      // returns the command with the given scope
		diff(env *Environment, d *CommandDiff) // completes the description that DiffCommand began
	}
	// flagSwitch is a command that sets one boolean field of a flag. Change requests merge and combine all such commands alike.
	flagSwitch interface {
		Command
		switchPath() string                     // returns the field's path in package merge
		setIn(f *evaluator.Flag) (changed bool) // sets the field
	}
	// environmentSpanner is a command that acts on several environments or on none. The draft opens no environment for it.
	environmentSpanner interface{ spansEnvironments() bool }
	// commandContainer is a command with nested commands, each of which needs the same permission as on its own.
	commandContainer interface{ nestedCommands(s *State) []Command }
	// versionedCommand needs a minimum state version, which may depend on its optional fields.
	versionedCommand interface{ minStateVersion() int }
	// conditionalEditor replaces commandDescriptor.editsEnvironment for commands where the answer depends on the action or the policy.
	conditionalEditor interface{ editsEnvironment(model.Governance) bool }
	// reasonProvider is a command with its own reason field.
	reasonProvider interface{ reason() string }
	// bodyEncoder is a command that encodes its own body. All others are plain JSON.
	bodyEncoder interface{ encode() ([]byte, error) }
)

// commandDescriptors returns the table of all commands. The log identifies a command by its descriptor's number, so the order is
// irrelevant.
func commandDescriptors() []*commandDescriptor {
	return []*commandDescriptor{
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
		&transitionRolloutDescriptor,
		&measuredDescriptor,
		&evaluateGatesDescriptor,
		&killRolloutsDescriptor,
		&holdPlansDescriptor,
		&resumeChangeDescriptor,
		&freezeDescriptor,
		&unfreezeDescriptor,
		&putScheduleDescriptor,
		&dropScheduleDescriptor,
		&advanceScheduleDescriptor,
		&bootstrapTokenDescriptor,
		&createTokenDescriptor,
		&revokeTokenDescriptor,
		&fireTriggerDescriptor,
		&recordDeliveriesDescriptor,
		&putBudgetDescriptor,
		&budgetMeasuredDescriptor,
		&switchScheduleDescriptor,
		&recordUseDescriptor,
		&recordRejectionDescriptor,
		&setPolicyDescriptor,
		&orderEnvironmentsDescriptor,
		&openChangeDescriptor,
		&editChangeDescriptor,
		&openPromotionDescriptor,
		&transitionChangeDescriptor,
		&requestReviewDescriptor,
		&putMetricDescriptor,
		&deleteMetricDescriptor,
		&putExperimentDescriptor,
		&transitionExperimentDescriptor,
		&deleteExperimentDescriptor,
		&recordOutcomesDescriptor,
		&putRouteDescriptor,
		&deleteRouteDescriptor,
		&reportRoutesDescriptor,
		&openSessionDescriptor,
		&closeSessionDescriptor,
		&signInDescriptor,
		&enqueueNotificationsDescriptor,
		&editMembersDescriptor,
		&deleteEnvironmentDescriptor,
		&deleteTenantDescriptor,
		&putTemplateDescriptor,
		&deleteTemplateDescriptor,
		&revertDescriptor,
		&endGuardDescriptor,
		&resolveGuardDescriptor,
		&offboardMemberDescriptor,
		&putNotificationTargetDescriptor,
		&deleteNotificationTargetDescriptor,
		&testNotificationTargetDescriptor,
		&reencryptTargetsDescriptor,
		&setWorkloadsDescriptor,
		&signInWorkloadDescriptor,
		&expireKeysDescriptor,
	}
}

// descriptorsByNumber maps type numbers to descriptors, and permissions maps verbs to permissions. init fills both, to avoid an
// initialization cycle: decoders of nested commands use the table.
var (
	descriptorsByNumber = map[uint64]*commandDescriptor{}
	permissionsByVerb   = map[string]model.Permission{}
)

func init() {
	for _, r := range commandDescriptors() {
		descriptorsByNumber[r.number] = r
		maps.Copy(permissionsByVerb, r.permissions)
	}
	maps.Copy(permissionsByVerb, otherPermissions())
}

// ifElse returns yes if b is true, and otherwise no.
func ifElse[T any](b bool, yes, no T) T {
	if b {
		return yes
	}
	return no
}
