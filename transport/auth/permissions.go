package auth

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
)

// Permission is the permission that a procedure or route requires: a verb (see fsm.PermissionOf) in the request's tenant and environment.
//
// The API checks it before reading any state. For a write it is only the minimum permission: fsm.Apply checks the write's actual effects
// again, against the state at its log entry.
type Permission struct {
	Verb string // see fsm.PermissionOf
	// ByApply defers all checks except the token's tenant and kind to fsm.Apply or the procedure, because they depend on the request body.
	ByApply bool
	// Tenant rejects requests without X-Tenant-ID (VAL_TENANT_REQUIRED).
	Tenant bool
}

// Public is the verb of routes that need no token. They reveal nothing about flags.
const Public = "public"

// Procedures maps each Connect procedure to its required permission. It is read-only.
var Procedures = map[string]Permission{
	hoistv1connect.FlagServiceListProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceGetProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServicePutProcedure:         {Verb: fsm.PutFlag{}.Verb()},
	hoistv1connect.FlagServiceSetEnabledProcedure:  {Verb: fsm.SetEnabled{}.Verb()},
	hoistv1connect.FlagServiceEditTagsProcedure:    {Verb: fsm.PutFlag{}.Verb()},
	hoistv1connect.FlagServiceSetOwnerProcedure:    {Verb: fsm.PutFlag{}.Verb()},
	hoistv1connect.FlagServiceSetArchivedProcedure: {Verb: fsm.SetArchived{}.Verb()},
	hoistv1connect.FlagServiceKillProcedure:        {Verb: fsm.Kill{}.Verb()},
	hoistv1connect.FlagServiceUnkillProcedure:      {Verb: fsm.Unkill{}.Verb(), ByApply: true},
	hoistv1connect.FlagServiceDeleteProcedure:      {Verb: fsm.DeleteFlag{}.Verb()},
	hoistv1connect.FlagServiceHistoryProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceMergeProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceStaleProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceRestoreProcedure:     {Verb: fsm.Restore{}.Verb()},

	hoistv1connect.SegmentServiceEditMembersProcedure: {Verb: fsm.EditMembers{}.Verb()},
	hoistv1connect.SegmentServiceListProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServiceGetProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServiceMergeProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServicePutProcedure:         {Verb: fsm.PutSegment{}.Verb()},
	hoistv1connect.SegmentServiceDeleteProcedure:      {Verb: fsm.DeleteSegment{}.Verb()},
	hoistv1connect.SegmentServiceHistoryProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServiceRestoreProcedure:     {Verb: fsm.Restore{Object: model.ObjectSegment}.Verb()},

	hoistv1connect.MemberServiceListProcedure:     {Verb: fsm.VerbReadTokens},
	hoistv1connect.MemberServiceOffboardProcedure: {Verb: fsm.OffboardMember{}.Verb()},

	hoistv1connect.TenantServiceListProcedure:   {Verb: fsm.VerbReadTenant},
	hoistv1connect.TenantServiceCreateProcedure: {Verb: fsm.CreateTenant{}.Verb()},
	hoistv1connect.TenantServiceDeleteProcedure: {Verb: fsm.DeleteTenant{}.Verb()},

	hoistv1connect.EnvironmentServiceListProcedure:   {Verb: fsm.VerbReadTenant},
	hoistv1connect.EnvironmentServiceCreateProcedure: {Verb: fsm.CreateEnvironment{}.Verb()},
	hoistv1connect.EnvironmentServiceDeleteProcedure: {Verb: fsm.DeleteEnvironment{}.Verb()},

	hoistv1connect.EnvironmentServiceSetPolicyProcedure: {Verb: fsm.SetPolicy{}.Verb()},
	hoistv1connect.EnvironmentServiceOrderProcedure:     {Verb: fsm.OrderEnvironments{}.Verb()},

	// The inbox has the environments that the token covers.
	hoistv1connect.InboxServiceGetProcedure: {Verb: fsm.VerbReadConfig, ByApply: true},

	// The environment of a change request or promotion is known only after looking up its ID.
	hoistv1connect.ChangeServiceGetProcedure:        {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.ChangeServiceListProcedure:       {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.ChangeServiceMoveProcedure:       {Verb: fsm.TransitionChange{Action: fsm.ChangeActionApprove}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceCreateProcedure:  {Verb: fsm.OpenPromotion{}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceGetProcedure:     {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceListProcedure:    {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceMoveProcedure:    {Verb: fsm.TransitionChange{Action: fsm.ChangeActionApprove}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceCompareProcedure: {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceDriftProcedure:   {Verb: fsm.VerbReadConfig, ByApply: true},

	hoistv1connect.ManifestServiceApplyProcedure:  {Verb: fsm.Batch{}.Verb()},
	hoistv1connect.ManifestServiceDiffProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.ManifestServiceExportProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.ManifestServiceMergeProcedure:  {Verb: fsm.VerbReadConfig},

	hoistv1connect.ClusterServiceStatusProcedure:   {Verb: fsm.VerbReadCluster},
	hoistv1connect.ClusterServiceMembersProcedure:  {Verb: fsm.VerbReadCluster},
	hoistv1connect.ClusterServiceJoinProcedure:     {Verb: fsm.VerbManageCluster},
	hoistv1connect.ClusterServiceRemoveProcedure:   {Verb: fsm.VerbManageCluster},
	hoistv1connect.ClusterServiceTransferProcedure: {Verb: fsm.VerbManageCluster},
	hoistv1connect.ClusterServiceSnapshotProcedure: {Verb: fsm.VerbManageCluster},
	hoistv1connect.ClusterServiceFinalizeProcedure: {Verb: fsm.VerbManageCluster},
	hoistv1connect.ClusterServiceKeyringProcedure:  {Verb: fsm.VerbManageCluster},

	hoistv1connect.BackupServiceBackupProcedure:  {Verb: fsm.VerbManageCluster},
	hoistv1connect.BackupServiceRestoreProcedure: {Verb: fsm.VerbManageCluster},

	hoistv1connect.ScheduleServiceCreateProcedure: {Verb: fsm.PutSchedule{}.Verb(), ByApply: true},
	hoistv1connect.ScheduleServiceListProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.ScheduleServiceGetProcedure:    {Verb: fsm.VerbReadConfig},
	hoistv1connect.ScheduleServicePauseProcedure:  {Verb: fsm.SwitchSchedule{}.Verb()},
	hoistv1connect.ScheduleServiceResumeProcedure: {Verb: fsm.SwitchSchedule{Running: true}.Verb()},
	hoistv1connect.ScheduleServiceDeleteProcedure: {Verb: fsm.DropSchedule{}.Verb()},

	hoistv1connect.AuditServiceListProcedure:   {Verb: fsm.VerbReadTenant}, // operations.AuditLog.Query checks the filter
	hoistv1connect.AuditServiceExportProcedure: {Verb: fsm.VerbReadTenant},
	hoistv1connect.AuditServiceVerifyProcedure: {Verb: fsm.VerbReadAudit},

	// Past results reveal kills and who caused each change. A revert reveals only past definitions, as the history of a flag does.
	hoistv1connect.HistoryServiceEvaluateAtProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.HistoryServiceChangesProcedure:    {Verb: fsm.VerbReadConfig},
	hoistv1connect.HistoryServiceDiffRevertProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.HistoryServiceRevertProcedure:     {Verb: fsm.Revert{}.Verb()},

	hoistv1connect.RolloutServiceStartProcedure:     {Verb: fsm.StartRollout{}.Verb(), ByApply: true},
	hoistv1connect.RolloutServiceGetProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceHistoryProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceGetBudgetProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceSetBudgetProcedure: {Verb: fsm.PutBudget{}.Verb()},
	hoistv1connect.RolloutServiceListProcedure:      {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceMoveProcedure:      {Verb: fsm.TransitionRollout{Action: model.RolloutActionAbort}.Verb()},
	hoistv1connect.RolloutServiceWatchProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceKillAllProcedure:   {Verb: fsm.KillRollouts{}.Verb()},
	hoistv1connect.RolloutServiceFreezeProcedure:    {Verb: fsm.Freeze{}.Verb()},
	hoistv1connect.RolloutServiceUnfreezeProcedure:  {Verb: fsm.Unfreeze{}.Verb()},

	hoistv1connect.ExperimentServicePutProcedure:          {Verb: fsm.PutExperiment{}.Verb()},
	hoistv1connect.ExperimentServiceGetProcedure:          {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceListProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServicePlanProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceWatchProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceMoveProcedure:         {Verb: fsm.TransitionExperiment{Action: model.ExperimentPause}.Verb()},
	hoistv1connect.ExperimentServiceDeleteProcedure:       {Verb: fsm.DeleteExperiment{}.Verb()},
	hoistv1connect.ExperimentServicePutMetricProcedure:    {Verb: fsm.PutMetric{}.Verb()},
	hoistv1connect.ExperimentServiceListMetricsProcedure:  {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceDeleteMetricProcedure: {Verb: fsm.DeleteMetric{}.Verb()},

	hoistv1connect.DeliveryServiceListClientsProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.DeliveryServiceWaitProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.TemplateServicePutProcedure:         {Verb: fsm.PutTemplate{}.Verb()},
	hoistv1connect.TemplateServiceGetProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.TemplateServiceListProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.TemplateServiceDeleteProcedure:      {Verb: fsm.DeleteTemplate{}.Verb()},

	hoistv1connect.NotificationServiceCreateProcedure:    {Verb: fsm.PutNotificationTarget{Create: true}.Verb()},
	hoistv1connect.NotificationServiceUpdateProcedure:    {Verb: fsm.PutNotificationTarget{}.Verb()},
	hoistv1connect.NotificationServiceGetProcedure:       {Verb: fsm.VerbReadNotifications},
	hoistv1connect.NotificationServiceListProcedure:      {Verb: fsm.VerbReadNotifications},
	hoistv1connect.NotificationServiceDeleteProcedure:    {Verb: fsm.DeleteNotificationTarget{}.Verb()},
	hoistv1connect.NotificationServiceTestProcedure:      {Verb: fsm.TestNotificationTarget{}.Verb()},
	hoistv1connect.NotificationServiceReencryptProcedure: {Verb: fsm.ReencryptNotificationTargets{}.Verb()},
	hoistv1connect.NotificationServiceHealthProcedure:    {Verb: fsm.VerbReadCluster},

	hoistv1connect.UsageServiceGetProcedure:  {Verb: fsm.VerbReadConfig},
	hoistv1connect.UsageServiceListProcedure: {Verb: fsm.VerbReadConfig},

	hoistv1connect.GuardServiceGetProcedure:     {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.GuardServiceListProcedure:    {Verb: fsm.VerbReadConfig},
	hoistv1connect.GuardServiceCancelProcedure:  {Verb: fsm.EndGuard{Cancel: true}.Verb(), ByApply: true},
	hoistv1connect.GuardServiceMeasureProcedure: {Verb: fsm.ResolveGuard{}.Verb(), ByApply: true},
	hoistv1connect.GuardServiceAcceptProcedure:  {Verb: fsm.ResolveGuard{Accept: true}.Verb(), ByApply: true},

	hoistv1connect.RouteServicePutProcedure:    {Verb: fsm.PutRoute{}.Verb()},
	hoistv1connect.RouteServiceGetProcedure:    {Verb: fsm.VerbReadConfig},
	hoistv1connect.RouteServiceListProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.RouteServiceDeleteProcedure: {Verb: fsm.DeleteRoute{}.Verb()},
	hoistv1connect.RouteServiceReportProcedure: {Verb: fsm.ReportRoutes{}.Verb()},

	hoistv1connect.EvaluationServiceEvaluateProcedure:    {Verb: fsm.VerbEvaluate},
	hoistv1connect.EvaluationServiceEvaluateAllProcedure: {Verb: fsm.VerbEvaluate},
	hoistv1connect.EvaluationServiceWatchProcedure:       {Verb: fsm.VerbEvaluate},
	hoistv1connect.EvaluationServiceExplainProcedure:     {Verb: fsm.VerbExplain},
	hoistv1connect.EvaluationServicePreviewProcedure:     {Verb: fsm.VerbPreview},
	hoistv1connect.SyncServiceFollowProcedure:            {Verb: fsm.VerbFollowConfig},
	hoistv1connect.SyncServiceReportUseProcedure:         {Verb: fsm.VerbReportUse},

	hoistv1connect.RolloutServiceListMetricSourcesProcedure: {Verb: fsm.VerbReadTenant},

	hoistv1connect.EventServiceRecordProcedure: {Verb: fsm.VerbRecordEvents},

	hoistv1connect.TokenServiceBootstrapProcedure: {Verb: fsm.BootstrapToken{}.Verb()},
	hoistv1connect.TokenServiceCreateProcedure:    {Verb: fsm.CreateToken{}.Verb()},
	hoistv1connect.TokenServiceFireProcedure:      {Verb: fsm.FireTrigger{}.Verb()},
	hoistv1connect.TokenServiceGetProcedure:       {Verb: fsm.VerbReadTokens},
	hoistv1connect.TokenServiceSelfProcedure:      {Verb: fsm.VerbReadSelf},
	hoistv1connect.TokenServiceListProcedure:      {Verb: fsm.VerbReadTokens},
	hoistv1connect.TokenServiceRevokeProcedure:    {Verb: fsm.RevokeToken{}.Verb(), ByApply: true}, // a secret token may revoke itself
	hoistv1connect.SessionServiceOpenProcedure:    {Verb: fsm.OpenSession{}.Verb()},
	hoistv1connect.SessionServiceListProcedure:    {Verb: fsm.VerbReadSelf},
	hoistv1connect.SessionServiceCloseProcedure:   {Verb: fsm.CloseSession{}.Verb()},
	hoistv1connect.TokenServiceFollowProcedure:    {Verb: fsm.VerbFollowTokens, ByApply: true}, // checked for each requested environment
}

// Authorize authenticates the caller and checks its permission in the given environment. If only the permission check fails, the caller is
// returned with the error, for logging.
func (a *Authenticator) Authorize(h http.Header, required Permission, environment string) (Caller, error) {
	if p, _ := fsm.PermissionOf(required.Verb); p.Reach == model.ReachOpen {
		return a.Anonymous(h)
	}
	caller, err := a.CallerOf(h)
	if err != nil {
		return Caller{}, err
	}
	if required.Tenant && len(h[HeaderTenant]) == 0 {
		return caller, &model.Error{
			Kind:   apierror.KindTenantRequired,
			Op:     "read",
			Target: HeaderTenant,
			Detail: "name the tenant in the header X-Tenant-ID",
		}
	}
	return caller, caller.May(required, environment)
}

// May returns nil if the caller has the permission in the environment.
func (c Caller) May(required Permission, environment string) error {
	if c.Token == nil { // authentication is disabled
		return nil
	}
	scope := c.Scope(environment)
	target := model.Target{Tenant: scope.Tenant, Environment: scope.Environment}
	err := c.Token.Record.Allows(required.Verb, target)
	if err != nil && c.store != nil { // a policy only adds permissions
		err = c.store.State().Allows(c.Token.Record, required.Verb, target)
	}
	// Only a denial is deferred to fsm.Apply. A token of another tenant gets NOT_FOUND, which is final.
	var denied *model.Error
	if required.ByApply && errors.As(err, &denied) && denied.Kind == model.KindDenied && c.mayDeferCheck(required.Verb) {
		return nil
	}
	return err
}

// MayAnywhere returns nil if the caller has the permission in any environment. It is used before the request body is read.
func (c Caller) MayAnywhere(required Permission) error {
	environment := ""
	if c.Token != nil && len(c.Token.Record.Environments) > 0 {
		environment = c.Token.Record.Environments[0]
	}
	err := c.May(required, environment)
	if err == nil || slices.ContainsFunc(c.exceptionalEnvironments(), func(other string) bool { return c.May(required, other) == nil }) {
		return nil
	}
	var denied *model.Error
	if errors.As(err, &denied) && denied.Kind == model.KindDenied {
		denied.Target, denied.Object = "", model.Target{} // the request may be for another environment than the one that was checked
	}
	return err
}

// exceptionalEnvironments returns the environments in which a role or a policy may give the caller's token further permissions.
func (c Caller) exceptionalEnvironments() []string {
	keys := slices.Collect(maps.Keys(c.Token.Record.Roles))
	for _, r := range c.Token.Record.ScopedRoles {
		keys = append(keys, r.Environments...)
	}
	if c.store != nil {
		for _, e := range c.Environments(c.store.State()) {
			keys = append(keys, e.Key())
		}
	}
	return keys
}

// mayDeferCheck reports whether the permission check for verb may be left to fsm.Apply. That holds for operator tokens, for token kinds
// that the verb allows, and for revocation, because a token may revoke itself unless outsiders hold it. All others are rejected here.
func (c Caller) mayDeferCheck(verb string) bool {
	p, _ := fsm.PermissionOf(verb)
	switch c.Token.Record.Kind {
	case model.TokenAdmin, model.TokenBreakGlass:
		return true
	case model.TokenClient, model.TokenTrigger:
		return false
	}
	return verb == fsm.RevokeToken{}.Verb() || slices.Contains(p.Also, c.Token.Record.Kind)
}
