// The ways in which a write takes effect. A test of a write runs once for each mode, so that none works only without approval.
import assert from "node:assert/strict";

const createToken = async (hoist, owner, role, more) =>
  (await hoist.call("TokenService/Create", { kind: "adm", role, owner, ...more })).secret;

function createMode(name, policy, { authorScope, approverScope } = {}) {
  const fullPolicy = { protected: false, requiredApprovals: 0, teamApproval: false, rollouts: "direct", ...policy };
  return {
    name,
    /** Whether every edit opens a change request. */
    protected: fullPolicy.protected,

    /** configure sets the environment's policy, and returns the token of the author, "ann". Write the fixtures before. */
    async configure(hoist, { environment = "dev", role = "editor" } = {}) {
      await hoist.call("EnvironmentService/SetPolicy", { environment, policy: fullPolicy, fields: Object.keys(fullPolicy) });
      return createToken(hoist, "ann", role, { scope: authorScope });
    },

    /** label returns the name of the button that sends a write. */
    label: (direct) => (fullPolicy.protected ? "Propose" : direct),

    /** The label of a button that releases a flag to everyone. */
    releaseLabel: fullPolicy.protected ? "Propose to release to everyone" : "Release to everyone",

    /**
     * applyIfProposed makes a write take effect. Call it once the UI has reported the write. If the write needs approval, it asserts that
     * exactly one change request is open, and lets "bob" approve and apply it. Otherwise it asserts that none is open.
     */
    async applyIfProposed(hoist, { environment = "dev", affectsOtherTeam = true } = {}) {
      const { changes = [] } = await hoist.call("ChangeService/List", { environment, open: true });
      const requests = changes.filter((c) => c.kind === "edit");
      assert.equal(
        requests.length,
        fullPolicy.protected || (fullPolicy.teamApproval && affectsOtherTeam) ? 1 : 0,
        `open change requests (${name})`,
      );
      for (const { id, autoApply } of requests) {
        await hoist.approve(id, await createToken(hoist, "bob", "approver", { scope: approverScope }));
        if (!autoApply) {
          await hoist.call("ChangeService/Move", { id, move: "apply" });
        }
      }
    },
  };
}

export const modes = [createMode("direct", {}), createMode("protected", { protected: true, requiredApprovals: 1, rollouts: "approval" })];

/** Under team approval, the author belongs to the team "payments". A write needs approval if it affects a flag of the team "search". */
export const teamApproval = createMode(
  "team approval",
  { teamApproval: true },
  { authorScope: ["owner:payments"], approverScope: ["owner:search"] },
);
