// The Pipeline screen: compares an environment with the previous one, and promotes flags.
import { useEffect, useState } from "preact/hooks";
import { api } from "../api";
import type { ChangedItemJson } from "../api/hoist/v1/change_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import { href, screen } from "../address";
import { decodeRecord as decodeFlag, summarizeDiff } from "../diff";
import { summarizeServed } from "../served";
import { ActionButton } from "../parts/act";
import { Icon, actorName, ServedLabel, When } from "../parts/basics";
import { errorText, toast } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { environments, flags, currentEnv, rollouts, rolloutsOf } from "../store";

type Compared = ReadonlyMap<string, ChangedItemJson[]>;

/** isPromotable excludes segments, which are promoted with the flags that use them, and items that exist only in the target. */
const isPromotable = (i: ChangedItemJson) => i.kind !== "segment" && i.change !== "removed";

/** useComparisons compares each environment with the one before it. */
function useComparisons(): { compared: Compared; error: string } {
  const [compared, setCompared] = useState<Compared>(new Map());
  const [error, setError] = useState("");
  const names = environments.value.map((e) => e.key ?? "");
  const revisions = environments.value.map((e) => e.declaredRevision).join();
  useEffect(() => {
    let stale = false;
    const load = async () => {
      const pairs = await Promise.all(names.slice(1).map(async (target, i) => [target, (await api.read("PromotionService/Compare", { sourceEnvironment: names[i], targetEnvironment: target })).items ?? []] as const));
      if (!stale) {
        setCompared(new Map(pairs));
        setError("");
      }
    };
    load().catch((e: unknown) => !stale && setError(errorText(e)));
    return () => {
      stale = true;
    };
  }, [names.join(), revisions]);
  return { compared, error };
}

const statuses: Record<string, string> = {
  DRAFT: "not validated",
  VALIDATED: "awaiting approval",
  INVALID: "invalid",
  APPROVED: "approved",
  REJECTED: "rejected",
  SCHEDULED: "scheduled",
  COMPLETED: "applied",
  FAILED: "failed",
  ROLLED_BACK: "reverted",
  CANCELLED: "cancelled",
};

const moves = {
  approve: { words: "Approve", verb: "change.approve" },
  execute: { words: "Apply", verb: "change.apply" },
  validate: { words: "Revalidate", verb: "change.validate" },
  rollback: { words: "Revert", verb: "change.rollback" },
  cancel: { words: "Cancel", verb: "change.cancel" },
} as const;

const promotionTitle = (p: PromotionJson) => p.notes || [...(p.flagIds ?? []), ...(p.configIds ?? [])].join(", ") || (p.promotionType === "FULL" ? "Everything" : (p.keyPatterns ?? []).join(", "));

function Promotions({ target, source }: { target: string; source: string }) {
  const [list, setList] = useState<PromotionJson[]>([]);
  const [busy, setBusy] = useState("");
  const revision = environments.value.map((e) => e.revision).join();
  const [asked, setAsked] = useState(0);
  useEffect(() => {
    let stale = false;
    const load = async () => {
      const { promotions } = await api.read("PromotionService/List", { targetEnvironment: target, sourceEnvironment: source, pageSize: 10 });
      const whole = await Promise.all((promotions ?? []).map(async (p) => (await api.read("PromotionService/Get", { id: p.id })).promotion ?? p));
      if (!stale) {
        setList(whole);
      }
    };
    load().catch(() => undefined); // the banner reports connection errors
    return () => {
      stale = true;
    };
  }, [target, source, revision, asked]);
  if (list.length === 0) {
    return null;
  }
  const act = async (p: PromotionJson, move: string) => {
    setBusy(`${p.id} ${move}`);
    try {
      const { promotion } = await api.write("PromotionService/Move", { id: p.id, move, ...(move === "approve" ? { diffHash: p.validation?.diffHash } : {}) });
      toast.value = { text: `${promotionTitle(p)}: ${statuses[promotion?.status ?? ""] ?? promotion?.status}.` };
    } catch (e) {
      toast.value = { text: errorText(e), harm: true };
    }
    setBusy("");
    setAsked((n) => n + 1);
  };
  return (
    <section class="stack" aria-labelledby="way">
      <h2 id="way">Recent promotions</h2>
      <table class="table">
        <thead>
          <tr>
            <th scope="col">Promotion</th>
            <th scope="col" class="who">
              Author
            </th>
            <th scope="col">State</th>
            <th scope="col">
              <span class="hide">Actions</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {list.map((p) => (
            <tr key={p.id}>
              <th scope="row" class="why">
                <a href={screen({ review: p.id })}>{promotionTitle(p)}</a>
              </th>
              <td class="who why">
                {actorName(p.createdBy)}{" "}
                <span class="muted">
                  <When at={p.executedAt ?? p.createdAt} />
                </span>
              </td>
              <td>
                {statuses[p.status ?? ""] ?? p.status}
                {p.cause && <span class="muted">: {p.cause}</span>}
                <ErrorMessage text={p.blockers?.map((b) => `Cannot be applied: ${b.message}`).join(" ")} />
                {p.status === "INVALID" && <span class="muted">: {p.validation?.findings?.filter((f) => f.severity === "error").map((f) => f.message).join("; ")}</span>}
              </td>
              <td class="num">
                {(p.allowed ?? [])
                  .filter((m): m is keyof typeof moves => m in moves)
                  .map((m) => (
                    <ActionButton key={m} verb={moves[m].verb} env={target} class="btn quiet" busy={busy === `${p.id} ${m}`} label={`${moves[m].words}: ${promotionTitle(p)}`} onClick={() => void act(p, m)}>
                      {moves[m].words}
                    </ActionButton>
                  ))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function Served({ env, item, record }: { env: string; item: ChangedItemJson; record: string | undefined }) {
  const flag = decodeFlag(record);
  if (!flag) {
    return <span class="muted">not defined</span>;
  }
  return <ServedLabel gets={summarizeServed({ flag }, rolloutsOf(env, item.key))} />;
}

/** blockReason returns why a flag cannot be promoted now, or "" if it can. */
function blockReason(target: string, key: string): string {
  const rollout = rollouts.value.get(target)?.find((r) => r.flag === key);
  return rollout ? `has a running rollout in ${target}` : flags.value.get(target)?.get(key)?.killed ? `is killed in ${target}` : "";
}

export function Pipeline() {
  const { compared, error } = useComparisons();
  const names = environments.value.map((e) => e.key ?? "");
  const chosenEnv = currentEnv();
  const target = names.indexOf(chosenEnv) > 0 ? chosenEnv : (names[1] ?? "");
  const source = names[names.indexOf(target) - 1] ?? "";
  const policy = environments.value.find((e) => e.key === target)?.policy;
  const items = (compared.get(target) ?? []).filter(isPromotable);
  const stopped = items.filter((i) => blockReason(target, i.key ?? ""));
  const ready = items.filter((i) => !stopped.includes(i));
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [why, setWhy] = useState("");
  const [submitError, setSubmitError] = useState("");
  const [busy, setBusy] = useState(false);
  useEffect(() => setChosen(new Set()), [target]);
  const picked = ready.filter((i) => chosen.has(i.key ?? ""));
  const approvals = policy?.requiredApprovals ?? 0;
  const submit = async (e: Event) => {
    e.preventDefault();
    if (busy || picked.length === 0) {
      return;
    }
    setBusy(true);
    setSubmitError("");
    try {
      const keys = (kind: string) => picked.filter((i) => i.kind === kind).map((i) => i.key ?? "");
      const { promotion } = await api.write("PromotionService/Create", { sourceEnvironment: source, targetEnvironment: target, promotionType: "SELECTIVE", flagIds: keys("flag"), configIds: keys("config"), notes: why.trim(), validate: true });
      const wrong = promotion?.validation?.findings?.filter((f) => f.severity === "error") ?? [];
      if (wrong.length > 0) {
        setSubmitError(wrong.map((f) => f.message).join(" "));
      } else if (promotion?.requiredApprovals) {
        toast.value = { text: `Promotion proposed. It can be applied to ${target} after approval.` };
      } else {
        await api.write("PromotionService/Move", { id: promotion?.id, move: "execute" });
        toast.value = { text: `${picked.length === 1 ? picked[0]?.key : `${picked.length} flags`} promoted to ${target}.` };
      }
      if (wrong.length === 0) {
        setChosen(new Set());
        setWhy("");
      }
    } catch (failed) {
      setSubmitError(errorText(failed));
    }
    setBusy(false);
  };
  if (names.length < 2) {
    return (
      <div class="empty">
        <h1>One environment only</h1>
        <p class="muted">A pipeline needs a second environment to promote changes to.</p>
        <code class="small">hoist env create staging</code>
      </div>
    );
  }
  const all = ready.length > 0 && picked.length === ready.length;
  return (
    <>
      <div class="title">
        <div>
          <h1>
            From {source} to {target}
          </h1>
          <p>
            Changes in {source} that have not been promoted to {target}.{approvals > 0 && " Promotions need approval."}
          </p>
        </div>
      </div>
      <ol class="flow" aria-label="Environments">
        {names.flatMap((name, i) => {
          const count = (compared.get(name) ?? []).filter(isPromotable).length;
          const words = count === 0 ? "nothing new" : `${count.toLocaleString("en")} ${count === 1 ? "is" : "are"} new`;
          const asks = environments.value[i]?.policy?.requiredApprovals ?? 0;
          return [
            ...(i > 0
              ? [
                  <li key={`to ${name}`} class={name === target ? "way here" : "way"}>
                    {name === target ? <b>{words}</b> : <a href={href({ env: name })}>{words}</a>}
                  </li>,
                ]
              : []),
            <li key={name}>
              <b>{name}</b>
              <small class="muted">{asks === 0 ? "no approval" : asks === 1 ? "1 approval" : `${asks} approvals`}</small>
            </li>,
          ];
        })}
      </ol>
      {error && <p class="note">{error}</p>}
      <div class="split">
        <section class="stack" aria-labelledby="ready">
          <h2 id="ready">Ready to promote</h2>
          {ready.length === 0 ? (
            <p class="muted">
              {target} is up to date with {source}.
            </p>
          ) : (
            <table class="table promote">
              <thead>
                <tr>
                  <th scope="col">
                    <input type="checkbox" aria-label={`Select all ${ready.length}`} checked={all} onChange={() => setChosen(new Set(all ? [] : ready.map((i) => i.key ?? "")))} />
                  </th>
                  <th scope="col">Flag</th>
                  <th scope="col" class="who">
                    Before
                  </th>
                  <th scope="col">After</th>
                </tr>
              </thead>
              <tbody>
                {ready.map((i) => (
                  <tr key={i.key}>
                    <td>
                      <input
                        type="checkbox"
                        aria-label={`Promote ${i.key}`}
                        checked={chosen.has(i.key ?? "")}
                        onChange={() => {
                          const next = new Set(chosen);
                          if (!next.delete(i.key ?? "")) {
                            next.add(i.key ?? "");
                          }
                          setChosen(next);
                        }}
                      />
                    </td>
                    <th scope="row">
                      <a href={screen({ flag: i.key, env: source })}>{i.key}</a>
                      <span class="muted small what">{summarizeDiff("flag", decodeFlag(i.before), decodeFlag(i.after)).join("; ")}</span>
                    </th>
                    <td class="who">
                      <Served env={target} item={i} record={i.before} />
                    </td>
                    <td>
                      <Served env="" item={i} record={i.after} />
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
        </section>
        <aside class="stack sticky" aria-labelledby="do">
          {ready.length > 0 && (
            <form class="panel stack" onSubmit={submit}>
              <h2 id="do">
                {picked.length === 0 ? "Select flags to promote" : `${picked.length} ${picked.length === 1 ? "flag" : "flags"} to ${target}`}
              </h2>
              <p class="small muted">The flags change atomically, and you can revert the promotion.</p>
              <div class="field">
                <label for="why">Reason for the change</label>
                <input id="why" autocomplete="off" value={why} onInput={(e) => setWhy(e.currentTarget.value)} />
              </div>
              <ErrorMessage text={submitError} reveal />
              <div class="act">
                <p>
                  {picked.length === 0 ? (
                    "Select flags to promote"
                  ) : (
                    <>
                      <b>{picked.length}</b> to {target}
                    </>
                  )}
                </p>
                <ActionButton verb="promotion.open" env={target} class="btn primary" type="submit" busy={busy} disabled={picked.length === 0}>
                  {approvals > 0 ? "Propose" : "Promote"}
                </ActionButton>
              </div>
            </form>
          )}
        </aside>
        <div class="stack wide">
          {stopped.length > 0 && (
            <section class="stack" aria-labelledby="not">
              <h2 id="not">Blocked</h2>
              <ul class="facts">
                {stopped.map((i) => (
                  <li key={i.key}>
                    <Icon name="pause" />
                    <span>
                      <a href={screen({ flag: i.key, env: target })}>{i.key}</a> {blockReason(target, i.key ?? "")}.
                    </span>
                  </li>
                ))}
              </ul>
            </section>
          )}
          <Promotions target={target} source={source} />
        </div>
      </div>
    </>
  );
}
