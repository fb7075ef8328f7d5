package auth

import (
	"errors"
	"net/http"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
)

// Right is what a procedure or a route asks of its caller: the permission of a verb (fsm.PermissionOf), in the tenant of
// the request and in the environment that it names.
//
// The API asks it before anything is read. For a write it is the least that the write can be: fsm.Apply asks again, with the
// state of that entry, for what the write really does.
type Right struct {
	Verb string // see fsm.PermissionOf
	// ByApply leaves all but tenant and kind of the token to fsm.Apply, or to the procedure itself: it depends on the body.
	ByApply bool
	// Tenant refuses requests without X-Tenant-ID (VAL_TENANT_REQUIRED).
	Tenant bool
}

// Public marks routes that need no token: they tell nothing about flags.
const Public = "public"

// Procedures is the one table of the rights of Connect procedures. It is never written to.
var Procedures = map[string]Right{
	hoistv1connect.FlagServiceListProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceGetProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServicePutProcedure:         {Verb: fsm.PutFlag{}.Verb()},
	hoistv1connect.FlagServiceSetEnabledProcedure:  {Verb: fsm.SetEnabled{}.Verb()},
	hoistv1connect.FlagServiceSetArchivedProcedure: {Verb: fsm.SetArchived{}.Verb()},
	hoistv1connect.FlagServiceKillProcedure:        {Verb: fsm.Kill{}.Verb()},
	hoistv1connect.FlagServiceUnkillProcedure:      {Verb: fsm.Unkill{}.Verb()},
	hoistv1connect.FlagServiceDeleteProcedure:      {Verb: fsm.DeleteFlag{}.Verb()},
	hoistv1connect.FlagServiceHistoryProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceStaleProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.FlagServiceRestoreProcedure:     {Verb: fsm.Restore{}.Verb()},

	hoistv1connect.SegmentServiceEditMembersProcedure: {Verb: fsm.EditMembers{}.Verb()},
	hoistv1connect.SegmentServiceListProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServiceGetProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServicePutProcedure:         {Verb: fsm.PutSegment{}.Verb()},
	hoistv1connect.SegmentServiceDeleteProcedure:      {Verb: fsm.DeleteSegment{}.Verb()},
	hoistv1connect.SegmentServiceHistoryProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.SegmentServiceRestoreProcedure:     {Verb: fsm.Restore{Object: fsm.ObjectSegment}.Verb()},

	hoistv1connect.TenantServiceListProcedure:   {Verb: fsm.VerbReadTenant},
	hoistv1connect.TenantServiceCreateProcedure: {Verb: fsm.CreateTenant{}.Verb()},
	hoistv1connect.TenantServiceDeleteProcedure: {Verb: fsm.DeleteTenant{}.Verb()},

	hoistv1connect.EnvironmentServiceListProcedure:   {Verb: fsm.VerbReadTenant},
	hoistv1connect.EnvironmentServiceCreateProcedure: {Verb: fsm.CreateEnvironment{}.Verb()},
	hoistv1connect.EnvironmentServiceDeleteProcedure: {Verb: fsm.DeleteEnvironment{}.Verb()},

	hoistv1connect.EnvironmentServiceSetPolicyProcedure: {Verb: fsm.SetPolicy{}.Verb()},
	hoistv1connect.EnvironmentServiceOrderProcedure:     {Verb: fsm.OrderEnvironments{}.Verb()},

	// Which environment a change or a promotion is in stands behind its id.
	hoistv1connect.ChangeServiceGetProcedure:        {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.ChangeServiceListProcedure:       {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.ChangeServiceMoveProcedure:       {Verb: fsm.MoveChange{Move: fsm.ChangeMoveApprove}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceCreateProcedure:  {Verb: fsm.OpenPromotion{}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceGetProcedure:     {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceListProcedure:    {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceMoveProcedure:    {Verb: fsm.MoveChange{Move: fsm.ChangeMoveApprove}.Verb(), ByApply: true},
	hoistv1connect.PromotionServiceCompareProcedure: {Verb: fsm.VerbReadConfig, ByApply: true},
	hoistv1connect.PromotionServiceDriftProcedure:   {Verb: fsm.VerbReadConfig, ByApply: true},

	hoistv1connect.ManifestServiceApplyProcedure:  {Verb: fsm.Batch{}.Verb()},
	hoistv1connect.ManifestServiceDiffProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.ManifestServiceExportProcedure: {Verb: fsm.VerbReadConfig},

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

	hoistv1connect.AuditServiceListProcedure:   {Verb: fsm.VerbReadAudit},
	hoistv1connect.AuditServiceVerifyProcedure: {Verb: fsm.VerbReadAudit},

	hoistv1connect.RolloutServiceStartProcedure:     {Verb: fsm.StartRollout{}.Verb(), ByApply: true},
	hoistv1connect.RolloutServiceGetProcedure:       {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceHistoryProcedure:   {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceGetBudgetProcedure: {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceSetBudgetProcedure: {Verb: fsm.PutBudget{}.Verb()},
	hoistv1connect.RolloutServiceListProcedure:      {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceMoveProcedure:      {Verb: fsm.MoveRollout{Move: fsm.MoveAbort}.Verb()},
	hoistv1connect.RolloutServiceWatchProcedure:     {Verb: fsm.VerbReadConfig},
	hoistv1connect.RolloutServiceKillAllProcedure:   {Verb: fsm.KillRollouts{}.Verb()},
	hoistv1connect.RolloutServiceFreezeProcedure:    {Verb: fsm.Freeze{}.Verb()},
	hoistv1connect.RolloutServiceUnfreezeProcedure:  {Verb: fsm.Unfreeze{}.Verb()},

	hoistv1connect.ExperimentServicePutProcedure:          {Verb: fsm.PutExperiment{}.Verb()},
	hoistv1connect.ExperimentServiceGetProcedure:          {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceListProcedure:         {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceWatchProcedure:        {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceMoveProcedure:         {Verb: fsm.MoveExperiment{Move: fsm.ExperimentPause}.Verb()},
	hoistv1connect.ExperimentServiceDeleteProcedure:       {Verb: fsm.DeleteExperiment{}.Verb()},
	hoistv1connect.ExperimentServicePutMetricProcedure:    {Verb: fsm.PutMetric{}.Verb()},
	hoistv1connect.ExperimentServiceListMetricsProcedure:  {Verb: fsm.VerbReadConfig},
	hoistv1connect.ExperimentServiceDeleteMetricProcedure: {Verb: fsm.DeleteMetric{}.Verb()},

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

	hoistv1connect.EventServiceRecordProcedure: {Verb: fsm.VerbRecordEvents},

	hoistv1connect.TokenServiceBootstrapProcedure: {Verb: fsm.BootstrapToken{}.Verb()},
	hoistv1connect.TokenServiceCreateProcedure:    {Verb: fsm.CreateToken{}.Verb()},
	hoistv1connect.TokenServiceGetProcedure:       {Verb: fsm.VerbReadTokens},
	hoistv1connect.TokenServiceSelfProcedure:      {Verb: fsm.VerbReadSelf},
	hoistv1connect.TokenServiceListProcedure:      {Verb: fsm.VerbReadTokens},
	hoistv1connect.TokenServiceRevokeProcedure:    {Verb: fsm.RevokeToken{}.Verb(), ByApply: true}, // one's own may always be ended
	hoistv1connect.SessionServiceOpenProcedure:    {Verb: fsm.OpenSession{}.Verb()},
	hoistv1connect.SessionServiceListProcedure:    {Verb: fsm.VerbReadSelf},
	hoistv1connect.SessionServiceCloseProcedure:   {Verb: fsm.CloseSession{}.Verb()},
	hoistv1connect.TokenServiceFollowProcedure:    {Verb: fsm.VerbFollowTokens, ByApply: true}, // of the environments it names
}

// Authorize finds out who calls and whether they may, in the environment they name. A caller who is known but may not is returned beside
// the error, for the log.
func (g *Authenticator) Authorize(h http.Header, asks Right, environment string) (Caller, error) {
	if p, _ := fsm.PermissionOf(asks.Verb); p.Reach == fsm.ReachOpen {
		return g.Anonymous(h)
	}
	who, err := g.CallerOf(h)
	if err != nil {
		return Caller{}, err
	}
	if asks.Tenant && len(h[HeaderTenant]) == 0 {
		return who, &fsm.Error{Kind: apierror.KindTenantRequired, Op: "read", Target: HeaderTenant, Detail: "name the tenant in the header X-Tenant-ID"}
	}
	return who, who.May(asks, environment)
}

// May asks whether the caller has the right; nil means yes.
func (c Caller) May(asks Right, environment string) error {
	if c.Token == nil { // the server asks for no tokens
		return nil
	}
	scope := c.Scope(environment)
	err := c.Token.Record.Allows(asks.Verb, fsm.Target{Tenant: scope.Tenant, Environment: scope.Environment})
	// Only a refusal is left to fsm.Apply. For a token of another tenant the error is NOT_FOUND, and that stands.
	var refused *fsm.Error
	if asks.ByApply && errors.As(err, &refused) && refused.Kind == fsm.KindDenied && c.mayTry(asks.Verb) {
		return nil
	}
	return err
}

// MayAnywhere asks whether the caller has the right in any environment. It is for requests whose body has not been read yet. One
// environment stands for all but those where somebody has a greater role.
func (c Caller) MayAnywhere(asks Right) error {
	if c.Token != nil {
		for environment := range c.Token.Record.Roles {
			if c.May(asks, environment) == nil {
				return nil
			}
		}
	}
	if c.Token == nil || len(c.Token.Record.Environments) == 0 {
		return c.May(asks, "")
	}
	return c.May(asks, c.Token.Record.Environments[0])
}

// mayTry tells whether fsm.Apply judges such a token at all: the tokens of people, those of kinds that
// the verb is for, and any that ends itself. A browser's or a backend's token gets no further.
func (c Caller) mayTry(verb string) bool {
	p, _ := fsm.PermissionOf(verb)
	switch c.Token.Record.Kind {
	case fsm.TokenAdmin, fsm.TokenBreakGlass:
		return true
	}
	return verb == fsm.RevokeToken{}.Verb() || slices.Contains(p.Also, c.Token.Record.Kind)
}
