package transport

import (
	"log/slog"
	"net"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/service"
	"github.com/hoistflags/hoist/transport/source"
)

// Deprecated: use Listener.
type Door = Listener

// Deprecated: use Listen.
func OpenDoor(l net.Listener, logger *slog.Logger) *Listener {
	return Listen(l, ListenerConfig{Logger: logger})
}

// Deprecated: use source.Node.
type Node = source.Node

// Deprecated: use service.ClusterAdmin.
type ClusterAdmin = service.ClusterAdmin

// Deprecated: use service.ClusterStatus.
type ClusterStatus = service.ClusterStatus

// Deprecated: use service.ClusterMember.
type ClusterMember = service.ClusterMember

// Deprecated: use service.BackupRestored.
type BackupRestored = service.BackupRestored

// Deprecated: use service.Ledger.
type Ledger = service.Ledger

// Deprecated: use service.Plans.
type Plans = service.Plans

// Deprecated: use service.Calendars.
type Calendars = service.Calendars

// Deprecated: use auth.Keyring.
type Keyring = auth.Keyring

// Deprecated: use auth.KeyringConfig.
type KeyringConfig = auth.KeyringConfig

// Deprecated: use auth.OpenKeyring.
func OpenKeyring(cfg auth.KeyringConfig) (*auth.Keyring, error) { return auth.OpenKeyring(cfg) }

// Deprecated: use rest.OpenAPIPath.
const OpenAPIPath = rest.OpenAPIPath

// Deprecated: use apierror.KindTooLarge.
const KindTooLarge model.Kind = apierror.KindTooLarge

// Deprecated: use apierror.KindNotReady.
const KindNotReady model.Kind = apierror.KindNotReady

// Deprecated: use apierror.KindFlagNotFound.
const KindFlagNotFound model.Kind = apierror.KindFlagNotFound

// Deprecated: use apierror.KindUndecidable.
const KindUndecidable model.Kind = apierror.KindUndecidable

// Deprecated: use apierror.KindKeyMissing.
const KindKeyMissing model.Kind = apierror.KindKeyMissing

// Deprecated: use apierror.KindMethod.
const KindMethod model.Kind = apierror.KindMethod

// Deprecated: use apierror.KindUnimplemented.
const KindUnimplemented model.Kind = apierror.KindUnimplemented

// Deprecated: use apierror.KindPrecondition.
const KindPrecondition model.Kind = apierror.KindPrecondition

// Deprecated: use apierror.KindSlowConsumer.
const KindSlowConsumer model.Kind = apierror.KindSlowConsumer

// Deprecated: use apierror.KindNodeBehind.
const KindNodeBehind model.Kind = apierror.KindNodeBehind

// Deprecated: use apierror.KindNoToken.
const KindNoToken model.Kind = apierror.KindNoToken

// Deprecated: use apierror.KindMalformedToken.
const KindMalformedToken model.Kind = apierror.KindMalformedToken

// Deprecated: use apierror.KindTenantRequired.
const KindTenantRequired model.Kind = apierror.KindTenantRequired

// Deprecated: use apierror.KindRateLimited.
const KindRateLimited model.Kind = apierror.KindRateLimited
