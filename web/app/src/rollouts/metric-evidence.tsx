// The table that compares the requests of a rollout's two variants.
import type { MetricTableJson } from "../api/hoist/v1/rollout_pb";
import type { Health } from "./rollout-text";
import { HealthLabel } from "./health";

/** EvidenceTable puts the mark on the row that fails the metric, or keeps it from passing. */
export function EvidenceTable({ table, mark }: { table: MetricTableJson; mark: Health }) {
  return (
    <div class="evidence">
      <table>
        <caption>{table.caption}</caption>
        <thead>
          <tr>
            <td />
            <th scope="col">{table.candidate}</th>
            <th scope="col">{table.stable}</th>
          </tr>
        </thead>
        <tbody>
          {table.rows?.map((row) => (
            <tr key={row.id} data-deciding={row.deciding ? mark.level : undefined}>
              <th scope="row">
                <span>
                  {row.label} {row.deciding && <HealthLabel health={mark} />}
                </span>
              </th>
              <td>{row.candidate}</td>
              <td>{row.stable}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {table.note && <p class="small muted">{table.note}</p>}
    </div>
  );
}
