// The open change requests of a segment, so that a proposed or scheduled key does not seem lost.
import { screen } from "../shared/address";
import { api } from "../server/api";
import { useLoaded } from "../server/loaded";
import { formatInstant } from "../shared/local-time";
import { Fact } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { reviewStatus } from "../shared/review-status";
import { reviews } from "../server/store";

/** The keys of the segments that a request writes, by its diff hash. A list of requests names only their flags. */
const writtenSegments = new Map<string | undefined, (string | undefined)[]>();

/** SegmentRequests lists the requests that write this segment and no flag. */
export function SegmentRequests({ env, segment }: { env: string; segment: string }) {
  const candidates = reviews.value.filter((c) => c.environment === env && c.kind === "edit" && !c.writtenFlags?.length);
  const load = async () => {
    for (const { id, diffHash } of candidates.filter((c) => !writtenSegments.has(c.diffHash))) {
      const { items = [] } = (await api.read("ChangeService/Get", { id })).change ?? {};
      const keys = items.filter((item) => item.kind === "segment").map((item) => item.key);
      writtenSegments.set(diffHash, keys);
    }
  };
  const { error } = useLoaded(load, env, candidates.map((c) => c.diffHash).join());
  const requests = candidates.filter((c) => writtenSegments.get(c.diffHash)?.includes(segment));
  return requests.length === 0 && !error ? null : (
    <section class="stack" aria-labelledby="planned">
      <h2 id="planned">Planned changes</h2>
      <ErrorMessage text={error} />
      <ul class="facts">
        {requests.map(({ scheduledAt, startAt = scheduledAt, ...c }) => (
          <Fact key={c.id} icon="clock">
            <a href={screen({ review: c.id })}>{c.title}</a>{" "}
            <span class="muted">
              {reviewStatus(c)}
              {startAt && `, ${formatInstant(scheduledAt ?? startAt)}`}
            </span>
          </Fact>
        ))}
      </ul>
    </section>
  );
}
