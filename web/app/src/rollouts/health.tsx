// The label for the health of a metric or a rollout.
import { Icon } from "../parts/basics";
import type { Health } from "./rollout-text";

export const healthIcon = ({ level }: Health) => (level === "ok" ? "check" : level === "harm" ? "warn" : "clock");

export function HealthLabel({ health }: { health: Health }) {
  return (
    <span class={health.level === "harm" ? "verdict harm" : "verdict"}>
      <Icon name={healthIcon(health)} />
      {health.label}
    </span>
  );
}
