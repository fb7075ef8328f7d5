// Freezing and unfreezing environments. During a freeze, rollouts and planned releases wait, but planned ends, kills and aborts still work.
import { api } from "../server/api";
import type { FreezeJson } from "../api/hoist/v1/rollout_pb";
import { counted, listNames } from "../shared/format";
import { freezeChanges } from "../shared/freezes";
import { ActionButton } from "../parts/act";
import { Icon, actorName, When } from "../parts/basics";
import { CheckField, formState, SelectField } from "../parts/choices";
import { openDialog, toast } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { allPlannedChanges, PlannedList } from "../flags/planned-labels";
import { isFrozenAt } from "../flags/planned";
import { Shown } from "../shared/shown";
import { loadOverrides, loadReviews, rollouts, self } from "../server/store";
import { write } from "../server/write";

type Extent = Pick<FreezeJson, "of" | "flag">;

/** freezeSubject names what a freeze covers. */
export const freezeSubject = (env: string, { of, flag }: Extent): string =>
  of === "cluster" ? "all tenants" : of === "tenant" ? "all environments" : of === "flag" ? `${flag} in ${env}` : env;

export function freeze(env: string): void {
  const form = formState({ of: "", flag: "", length: "", planned: false });
  const extents = ["", "tenant", ...(self.value?.token?.everywhere ? ["cluster"] : [])].map(
    (of) => [of, freezeSubject(env, { of })] as const,
  );
  openDialog({
    title: `Freeze ${env}?`,
    text: "Until the freeze ends, rollouts and planned releases wait. Planned ends and reductions, Kill and Abort still work.",
    field: { label: "Reason", value: "Incident", required: true },
    more: () => (
      <details>
        <summary>Duration and extent</summary>
        <div class="stack freeze-options">
          <TextField
            id="freeze-length"
            label="Duration, such as 2h"
            placeholder="Until it is unfrozen"
            value={form.value.length}
            change={(length) => form.set({ length })}
          />
          <SelectField
            id="freeze-of"
            label="Covers"
            options={[...extents, ["flag", "one flag"]]}
            value={form.value.of}
            change={(of) => form.set({ of })}
          />
          {form.value.of === "flag" && (
            <TextField id="freeze-flag" label="Flag key" value={form.value.flag} change={(flag) => form.set({ flag })} />
          )}
          <CheckField
            id="freeze-planned"
            label="Planned window, not an incident"
            value={form.value.planned}
            change={(planned) => form.set({ planned })}
          />
        </div>
      </details>
    ),
    action: "Freeze",
    icon: "pause",
    shows: "stop",
    act: async (reason) => {
      const { of, flag, length, planned } = form.value;
      const extent = { of, flag: of === "flag" ? flag.trim() : "" };
      await write("RolloutService/Freeze", { environment: env, reason, ...extent, for: length.trim(), kind: planned ? "window" : "" });
      freezeChanges.value++;
      toast.value = { text: `Frozen: ${freezeSubject(env, extent)}` };
    },
  });
}

/** unfreeze ends the freezes that have one extent. freezes are all those that the screen shows. */
export function unfreeze(env: string, freezes: FreezeJson[], { of, flag }: Extent = {}): void {
  const isEnded = (f: FreezeJson) => (f.of ?? "") === (of ?? "") && (f.flag ?? "") === (flag ?? "") && f.kind !== "budget";
  const releasedBy = (all: FreezeJson[]) => {
    const isReleased = (key?: string) =>
      isFrozenAt(all, key) &&
      !isFrozenAt(
        all.filter((f) => !isEnded(f)),
        key,
      );
    const plans = allPlannedChanges(env).filter((p) => !p.obstacle && Date.parse(p.at ?? "") <= Date.now());
    return {
      ended: all.filter(isEnded),
      overdue: plans.filter((p) => (p.flags.length > 0 ? p.flags.some(isReleased) : isReleased())),
      running: (rollouts.value.get(env) ?? []).flatMap((r) => (r.phase !== "paused" && isReleased(r.flag) ? (r.flag ?? []) : [])),
    };
  };
  const shown = new Shown(releasedBy(freezes), {
    name: "the freeze, or what waits for its end,",
    read: async () => {
      const [status] = await Promise.all([api.read("RolloutService/GetBudget", { environment: env }), loadOverrides(env), loadReviews()]);
      return releasedBy(status.freezes ?? []);
    },
    essence: ({ ended, overdue }) => [ended, overdue.map((p) => p.causes)],
    events: () =>
      ["freeze", "unfreeze"].map((action) => ({ verb: `${of || "environment"}.${action}`, environment: of && of !== "flag" ? "" : env })),
  });
  openDialog({
    title: `Unfreeze ${freezeSubject(env, { of, flag })}?`,
    get text() {
      const { length } = shown.value.overdue;
      return length > 0
        ? `This releases ${counted(length, "overdue change")} in ${env}. Several raises of one flag keep their planned distance.`
        : `No planned change in ${env} is overdue.`;
    },
    more: () => {
      const { ended, overdue, running } = shown.value;
      return (
        <>
          <Frozen env={env} freezes={ended} />
          <PlannedList changes={overdue} withOutlook={false} withFlags />
          {running.length > 0 && <p>These rollouts continue from their current step: {listNames(running)}.</p>}
          {(of === "tenant" || of === "cluster") && <p>Overdue changes in the other environments take effect too. They are not listed.</p>}
        </>
      );
    },
    get risky() {
      return shown.value.overdue.length > 0;
    },
    action: "Unfreeze",
    shows: [shown],
    act: async () => {
      const { freeze: remaining } = await write("RolloutService/Unfreeze", { environment: env, of, flag });
      freezeChanges.value++;
      toast.value = remaining
        ? { text: `This freeze has ended, but another one still covers ${freezeSubject(env, remaining)}.`, harm: true }
        : { text: `Unfrozen: ${freezeSubject(env, { of, flag })}` };
    },
  });
}

/** manualFreezes returns the freezes that an operator set on this whole environment. By default, unfreeze ends only those. */
export const manualFreezes = (freezes: FreezeJson[]) => freezes.filter((f) => !f.of && f.kind !== "budget");

export function FreezeButton({ env, freezes }: { env: string; freezes: FreezeJson[] }) {
  return manualFreezes(freezes).length > 0 ? (
    <ActionButton verb="environment.unfreeze" env={env} onClick={() => unfreeze(env, freezes)}>
      Unfreeze {env}
    </ActionButton>
  ) : (
    <ActionButton verb="environment.freeze" env={env} onClick={() => freeze(env)}>
      <Icon name="pause" />
      Freeze {env}
    </ActionButton>
  );
}

export function Frozen({ env, freezes }: { env: string; freezes: FreezeJson[] }) {
  return (
    <>
      {freezes.map((f) => (
        <div class="note" key={`${f.of} ${f.flag} ${f.since}`}>
          <Icon name="pause" />
          <div>
            <b>
              {f.flag || (f.of === "tenant" || f.of === "cluster" ? "Every environment" : env)} is frozen
              {f.until ? (
                <>
                  , until <When at={f.until} />
                </>
              ) : (
                ""
              )}
              .
            </b>{" "}
            {actorName(f.by)}
            {f.reason && <>: “{f.reason}”</>}
          </div>
        </div>
      ))}
    </>
  );
}
