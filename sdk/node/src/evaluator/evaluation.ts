import type { Context } from "./context.js";
import type { Flag } from "./flag.js";
import type { Result } from "./result.js";
import type { Scope } from "./scope.js";
import type { Segment } from "./segment.js";

// Servers reject cycles and deep chains. Beyond these limits, a prerequisite is unmet and a context is not a segment member.
const MAX_FLAG_DEPTH = 8;
const MAX_SEGMENT_DEPTH = 4;
const MAX_VISITS = 20_000;

/** A flag that was evaluated as a prerequisite, and whose result has a label. */
export interface LabelledPrerequisite {
  flag: Flag;
  result: Result;
}

/** The compiled flags and segments of an environment, by key. */
interface Definitions {
  flag(key: string): Flag | undefined;
  readonly segments: ReadonlyMap<string, Segment>;
}

/** The state of one evaluation across the flags and segments that it references. */
export class Evaluation implements Scope {
  private flagDepth = 0;
  private segmentDepth = 0;
  private visits = 0;

  constructor(
    private readonly environment: Definitions,
    readonly context: Context,
    private readonly prerequisites?: LabelledPrerequisite[],
  ) {}

  about(item: unknown): Evaluation {
    return new Evaluation(this.environment, { item });
  }

  otherFlag(key: string): Result | undefined {
    const flag = this.environment.flag(key);
    if (!flag?.enabled || this.flagDepth >= MAX_FLAG_DEPTH || ++this.visits > MAX_VISITS) return undefined;
    const { segmentDepth } = this;
    this.segmentDepth = 0;
    this.flagDepth++;
    const result = flag.constant ?? flag.decide(this);
    this.flagDepth--;
    this.segmentDepth = segmentDepth;
    if (result.label !== undefined) this.prerequisites?.push({ flag, result });
    return result;
  }

  inSegment(key: string): boolean {
    const segment = this.environment.segments.get(key);
    if (!segment || this.segmentDepth >= MAX_SEGMENT_DEPTH || ++this.visits > MAX_VISITS) return false;
    this.segmentDepth++;
    const member = segment.contains(this);
    this.segmentDepth--;
    return member;
  }
}
