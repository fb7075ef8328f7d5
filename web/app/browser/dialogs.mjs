// Every dialog of the web UI, so that none can write without a test of what happens if something changes behind it.
import { readdirSync, readFileSync } from "node:fs";

/** findDialogs returns an entry for each call of openDialog in the source: its file, and the top-level function that contains it. */
export function findDialogs() {
  const source = new URL("../src/", import.meta.url);
  const files = readdirSync(source, { recursive: true }).filter((file) => /\.tsx?$/.test(file));
  return files.flatMap((file) => {
    let owner;
    return readFileSync(new URL(file, source), "utf8")
      .split("\n")
      .flatMap((line) => {
        owner = /^(?:export )?(?:async )?(?:function|const) (\w+)/.exec(line)?.[1] ?? owner;
        return line.includes("openDialog(") ? `${file.replace(/\.tsx?$/, "")} ${owner}` : [];
      });
  });
}

/** The dialogs that write, each with its case in confirmations.test.mjs. */
export const writingDialogs = [
  ["activity/restore confirmRestore", "restore"],
  ["activity/revert confirmEnvironmentRevert", "revert an environment"],
  ["activity/revert confirmPromotionRevert", "revert a promotion"],
  ["experiments/experiment-actions confirmMove", "ship a variant"],
  ["experiments/experiment-actions confirmDelete", "delete an experiment"],
  ["experiments/experiment-variants replaceSplit", "replace a split"],
  ["experiments/experiments dropMetric", "delete a metric"],
  ["experiments/metric-editor editMetric", "edit a metric"],
  ["flags/flag-bulk switchFlags", "turn on"],
  ["flags/flag-bulk changeOwner", "change the owner"],
  ["flags/flag-bulk editTags", "edit tags"],
  ["flags/flag-bulk promoteFlags", "promote"],
  ["flags/flag-duplicate duplicateFlag", "duplicate"],
  ["flags/flag-removal removeFlags", "archive"],
  ["flags/new-flag editNewFlag", "edit a proposed flag"],
  ["flags/new-flag createTurnedOff", "create a flag in another environment"],
  ["flags/new-flag newFlag", "create a flag"],
  ["flags/planned-actions confirmScheduleAction", "cancel a schedule"],
  ["flags/schedule-end editScheduleEnd", "change the end of a schedule"],
  ["flags/switch-actions kill", "kill"],
  ["flags/switch-actions unkill", "unkill"],
  ["reviews/new-item editNewItem", "edit a proposed segment"],
  ["reviews/promote confirmTargets", "promote to two environments"],
  ["reviews/promotion-edit editPromotion", "edit a promotion"],
  ["reviews/propose-again proposeAgain", "propose again"],
  ["reviews/review-actions confirmSchedule", "schedule a request"],
  ["reviews/review-actions confirmResume", "resume a request"],
  ["reviews/review-actions confirmReviewers", "choose reviewers"],
  ["reviews/review-actions confirmObjection", "request changes"],
  ["reviews/review-actions confirmCancel", "cancel a request"],
  ["rollouts/guards CancelGuard", "cancel a guard"],
  ["rollouts/guards ResolveGuard", "measure a guarded change"],
  ["rollouts/guards ResolveGuard", "accept a guarded change"],
  ["rollouts/rollout-actions confirmMove", "next step"],
  ["rollouts/start-submit StartPanel", "release an aborted candidate"],
  ["rollouts/template-actions saveAsTemplate", "save as a template"],
  ["rollouts/template-actions deleteTemplate", "delete a template"],
  ["segments/segment-dialogs newSegment", "create a segment"],
  ["segments/segment-dialogs editDetails", "edit the details of a segment"],
  ["segments/segment-dialogs deleteSegment", "delete a segment"],
  ["segments/segment-keys editKeys", "replace all keys"],
  ["settings/budget editBudget", "edit a budget"],
  ["settings/budget removeBudget", "remove a budget"],
  ["settings/environment-dialogs createEnvironment", "create an environment"],
  ["settings/environment-dialogs cloneEnvironment", "clone an environment"],
  ["settings/environment-dialogs orderEnvironments", "reorder the environments"],
  ["settings/environment-dialogs deleteEnvironment", "delete an environment"],
  ["settings/freeze freeze", "freeze"],
  ["settings/freeze unfreeze", "unfreeze"],
  ["settings/integration-form editIntegration", "edit an integration"],
  ["settings/integrations deleteIntegration", "delete an integration"],
  ["settings/offboard offboard", "offboard"],
  ["settings/policy-form editPolicy", "edit a policy"],
  ["settings/policy-form resetPolicy", "reset a policy"],
];

/** The dialogs whose result no other write can change. */
export const independentDialogs = [
  // These write nothing.
  "flags/flag-columns openColumns",
  "frame/help openHelp",
  "settings/tokens createToken",
  // These edit one value of a draft, whose save finds a concurrent edit.
  "flags/prerequisites addPrerequisite",
  "flags/target-ends editEnd",
  "flags/value-dialogs editSchema",
  "flags/value-dialogs editValue",
  "segments/segment-end-date editEnd",
  // These create a token with a new ID, or revoke a token, which cannot be edited.
  "settings/keys createSdkKey",
  "settings/keys createServiceToken",
  "settings/members addMember",
  "settings/tokens revoke",
  "settings/tokens revoke",
  "settings/triggers createTrigger",
  // This sets one boolean of the policies that it names, and leaves their other fields alone.
  "settings/editors-may-kill letEditorsKill",
];
