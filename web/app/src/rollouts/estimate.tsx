import { When } from "../parts/basics";

const minuteMs = 60_000;

/** Estimate shows a projected time, given in Unix milliseconds, to the minute. A time that has passed is exact. */
export const Estimate = ({ at }: { at: number }) => (
  <When at={new Date(at > Date.now() + minuteMs ? Math.floor(at / minuteMs) * minuteMs : at).toISOString()} />
);
