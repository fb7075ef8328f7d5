// Permission checks for the signed-in token, based on the verbs that TokenService.Self returned.
import { targetsOf } from "./promotion-paths";
import { inScope, type Owned } from "./scope";
import { currentEnv, environments, self } from "../server/store";

/**
 * The minimum role for each action. It is used only for hints, because the server enforces permissions. A browser test compares this table
 * with the server's.
 */
export const roles = {
  "flag.put": "editor",
  "flag.preview": "editor",
  "flag.enable": "editor",
  "flag.disable": "editor",
  "flag.archive": "editor",
  "flag.delete": "editor",
  "flag.restore": "editor",
  "flag.kill": "operator",
  "flag.unkill": "operator",
  "segment.put": "editor",
  "segment.delete": "editor",
  "segment.restore": "editor",
  "schedule.put": "editor",
  "schedule.pause": "editor",
  "schedule.resume": "editor",
  "schedule.drop": "editor",
  "route.put": "editor",
  "promotion.open": "editor",
  "change.approve": "approver",
  "change.request-changes": "approver",
  "change.reject": "approver",
  "change.edit": "editor",
  "change.comment": "editor",
  "change.apply": "editor",
  "change.request-review": "editor",
  "change.resume": "editor",
  "change.schedule": "editor",
  "change.cancel": "editor",
  "change.rollback": "editor",
  "change.validate": "editor",
  "rollout.start": "editor",
  "rollout.pause": "editor",
  "rollout.resume": "editor",
  "rollout.retry": "editor",
  "rollout.abort": "editor",
  "rollout.approve": "approver",
  "rollout.promote": "operator",
  "rollout.promote-full": "operator",
  "rollout.skip": "operator",
  "rollout.dismiss": "editor",
  "template.put": "editor",
  "template.delete": "editor",
  "guard.cancel": "editor",
  "guard.measure": "editor",
  "guard.accept": "editor",
  "experiment.put": "editor",
  "experiment.delete": "editor",
  "experiment.start": "editor",
  "experiment.pause": "editor",
  "experiment.resume": "editor",
  "experiment.ship": "editor",
  "experiment.keep": "editor",
  "experiment.archive": "editor",
  "metric.put": "editor",
  "metric.delete": "editor",
  "environment.revert": "editor",
  "environment.freeze": "operator",
  "environment.unfreeze": "operator",
  "environment.policy": "admin",
  "environment.create": "admin",
  "environment.order": "admin",
  "environment.delete": "admin",
  "environment.budget": "admin",
  "member.offboard": "admin",
  "notification.read": "admin",
  "notification.create": "admin",
  "notification.update": "admin",
  "notification.delete": "admin",
  "notification.test": "admin",
  "audit.read": "viewer",
  "token.create": "admin",
  "token.read": "admin",
  "token.revoke": "admin",
} as const;

export type Verb = keyof typeof roles;

/**
 * missingRole returns the role that the verb requires, or undefined if the caller is allowed. Without env, it checks the permission for all
 * environments.
 */
export function missingRole(verb: Verb, env?: string): string | undefined {
  const rights = self.value;
  if (!rights?.actor) {
    return undefined; // the permissions are not known yet; the server still enforces them
  }
  const verbs = env === undefined ? rights.verbs : rights.environments?.find((e) => e.environment === env)?.verbs;
  if (verbs?.includes(verb)) {
    return undefined;
  }
  return verb === "flag.kill" && environments.value.find((e) => e.key === env)?.policy?.editorsMayKill ? "editor" : roles[verb];
}

/** isReadOnly reports whether the caller can change nothing in an environment. Every other caller can edit flags, or at least kill them. */
export const isReadOnly = (env = currentEnv()): boolean => Boolean(missingRole("flag.put", env) && missingRole("flag.kill", env));

/** hasFlagActions reports whether the caller can change the flags of an environment, or promote them from it. */
export const hasFlagActions = (env = currentEnv()): boolean =>
  ![env, ...targetsOf(environments.value, env)].every((key) => isReadOnly(key));

/** outOfScope explains why the caller's scope does not allow changes to a flag or segment, or returns undefined if it does. */
export function outOfScope(item: Owned, env?: string): string | undefined {
  const token = self.value?.token;
  const grants = [token, ...(token?.scopedRoles ?? [])].filter(
    (g) => g?.role && g.role !== "viewer" && (!env || !g.environments?.length || g.environments.includes(env)),
  );
  if (grants.length === 0 || grants.some((g) => inScope(g?.scope, item))) {
    return undefined;
  }
  const scopes = grants.flatMap((g) => g?.scope).join(", ");
  return `${item.key} is outside your scope (${scopes}). Ask ${item.owner || "an admin"} to make the change.`;
}

/** whyNotAllowed explains why the caller's role or scope does not allow an action, or returns undefined if they do. */
export function whyNotAllowed(verb: Verb, env?: string, item?: Owned): string | undefined {
  const role = missingRole(verb, env);
  return role ? `Requires the ${role} role ${env === undefined ? "in all environments" : `in ${env}`}.` : item && outOfScope(item, env);
}
