// The current verdict of an experiment, for the reviewer of a change request that acts on it.
import { api } from "../server/api";
import { screen } from "../shared/address";
import { useLoaded } from "../server/loaded";
import { LoadState } from "../parts/load-state";
import { splitVerdict } from "./results";

export function ExperimentVerdict({ env, experiment }: { env: string | undefined; experiment: string }) {
  const loaded = useLoaded(
    async () => (await api.read("ExperimentService/Get", { environment: env, key: experiment })).experiment,
    `${env}/${experiment}`,
  );
  const verdict = loaded.data && splitVerdict(loaded.data);
  return verdict ? (
    <p>
      <b>{verdict.says}</b> {verdict.why} <a href={screen({ env, experiment })}>View experiment</a>
    </p>
  ) : (
    <LoadState of={loaded} what="the experiment" />
  );
}
