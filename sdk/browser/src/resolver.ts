import type { EvaluationContext, JsonValue, ResolutionDetails } from "@openfeature/web-sdk";

/** Maps OpenFeature's four typed calls to one. */
export abstract class Resolver {
  readonly metadata = { name: "hoist" } as const;
  readonly runsOn = "client";

  protected abstract resolve<T extends JsonValue>(key: string, fallback: T, type: string, context: EvaluationContext): ResolutionDetails<T>;

  resolveBooleanEvaluation(key: string, fallback: boolean, context: EvaluationContext): ResolutionDetails<boolean> {
    return this.resolve(key, fallback, "boolean", context);
  }

  resolveStringEvaluation(key: string, fallback: string, context: EvaluationContext): ResolutionDetails<string> {
    return this.resolve(key, fallback, "string", context);
  }

  resolveNumberEvaluation(key: string, fallback: number, context: EvaluationContext): ResolutionDetails<number> {
    return this.resolve(key, fallback, "number", context);
  }

  resolveObjectEvaluation<T extends JsonValue>(key: string, fallback: T, context: EvaluationContext): ResolutionDetails<T> {
    return this.resolve(key, fallback, "object", context);
  }
}
