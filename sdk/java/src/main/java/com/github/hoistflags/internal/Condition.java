package com.github.hoistflags.internal;

/** One or more compiled clauses. */
interface Condition {
  /** Reports whether the clauses hold. The scope is null unless they name a flag or segment. */
  boolean test(Value context, Scope scope);
}
