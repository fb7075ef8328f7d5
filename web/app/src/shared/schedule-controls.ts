// Completes the schedules that the web UI sends.
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";

/**
 * withControls states that a percentage without a rule is meant for the default. The server requires that if a rule has a percentage, and
 * the author has already made the choice by editing the default.
 */
export const withControls = (s: ScheduleJson): ScheduleJson =>
  s.action === "SET_PERCENTAGE" && !s.rule ? { ...s, controls: "default" } : s;
