package com.github.hoistflags.internal;

import com.github.hoistflags.internal.Matchers.Matcher;
import com.github.hoistflags.internal.Value.Kind;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Compiles the clauses of one definition, and collects the flags and segments that they name. */
final class Clauses {
  private static final Set<String> FIELDS =
      Set.of(
          "attribute",
          "operator",
          "values",
          "negate",
          "ifMissing",
          "coerce",
          "ignoreCase",
          "salt",
          "hash",
          "as",
          "scalar",
          "clauses");

  /** Flag keys, and segment keys with their prefix. */
  final Set<String> references = new HashSet<>();

  private interface Comparison {
    Match test(Value context, Scope scope);
  }

  /** Compiles clauses that must all hold. */
  Condition allOf(List<Fields> clauses) {
    return combine(clauses, false);
  }

  /** Returns a condition whose result is {@code decisive} as soon as one clause has that result. */
  private Condition combine(List<Fields> clauses, boolean decisive) {
    Condition[] all = clauses.stream().map(this::compile).toArray(Condition[]::new);
    if (all.length == 1) {
      return all[0];
    }
    return (context, scope) -> {
      for (Condition condition : all) {
        if (condition.test(context, scope) == decisive) {
          return decisive;
        }
      }
      return !decisive;
    };
  }

  private Condition compile(Fields clause) {
    clause.only(FIELDS);
    boolean ifMissing = clause.bool("ifMissing");
    boolean negate = clause.bool("negate");
    Comparison comparison =
        switch (clause.text("operator")) {
          case "segment" -> inSegments(clause.texts("values"));
          case "prerequisite" ->
              serves(clause.requiredText("attribute"), new HashSet<>(clause.texts("values")));
          case "all" -> nested(allOf(clause.objects("clauses")));
          case "any" -> nested(combine(clause.objects("clauses"), true));
          case "some" -> someElement(selector(clause), allOf(clause.objects("clauses")));
          case "exists" -> exists(selector(clause));
          case "type" -> hasType(selector(clause), new HashSet<>(clause.texts("values")));
          default ->
              clause.text("as").equals("size")
                  ? hasSize(selector(clause), Matchers.compile(clause))
                  : null;
        };
    if (comparison == null) {
      return new AttributeClause(
          selector(clause),
          Matchers.compile(clause),
          clause.bool("scalar"),
          clause.bool("coerce"),
          clause.text("operator").equals("share"),
          ifMissing,
          negate);
    }
    return (context, scope) -> decide(comparison.test(context, scope), ifMissing, negate);
  }

  /** Negation does not apply to a missing or unusable attribute. */
  private static boolean decide(Match match, boolean ifMissing, boolean negate) {
    return match == Match.UNUSABLE ? ifMissing : (match == Match.HIT) != negate;
  }

  /** Compares an attribute, or each element of a list, with the values of a clause. */
  private record AttributeClause(
      Selector selector,
      Matcher matcher,
      boolean onlyScalars,
      boolean coerce,
      boolean hashes,
      boolean ifMissing,
      boolean negate)
      implements Condition {
    @Override
    public boolean test(Value context, Scope scope) {
      Value value = selector.find(context);
      if (value == null) {
        return ifMissing;
      }
      return decide(
          value.isScalar() ? matcher.test(value) : compareOther(value), ifMissing, negate);
    }

    private Match compareOther(Value value) {
      if (value.kind != Kind.LIST || onlyScalars) {
        return hashes && value.kind == Kind.LONG_INTEGER
            ? matcher.test(value)
            : compareElement(value);
      }
      Match found = Match.UNUSABLE;
      for (int i = 0; i < value.items.length && found != Match.HIT; i++) {
        Match match = value.items[i] == null ? Match.UNUSABLE : compareElement(value.items[i]);
        found = match == Match.UNUSABLE ? found : match;
      }
      return found;
    }

    private Match compareElement(Value value) {
      if (value.isScalar()) {
        return matcher.test(value);
      }
      return coerce && value.kind == Kind.LONG_INTEGER
          ? matcher.test(value.asString())
          : Match.UNUSABLE;
    }
  }

  private static Selector selector(Fields clause) {
    return new Selector(clause.requiredText("attribute"));
  }

  private Comparison inSegments(List<String> list) {
    list.forEach(key -> references.add(Environment.SEGMENT + key));
    String[] keys = list.toArray(String[]::new);
    return (context, scope) -> {
      for (String key : keys) {
        if (scope.inSegment(key, context)) {
          return Match.HIT;
        }
      }
      return Match.MISS;
    };
  }

  private Comparison serves(String flag, Set<String> variants) {
    references.add(flag);
    return (context, scope) -> {
      Result result = scope.evaluatePrerequisite(flag, context);
      return result == null || result.value == null
          ? Match.UNUSABLE
          : Match.hitIf(variants.contains(result.variant));
    };
  }

  private static Comparison nested(Condition condition) {
    return (context, scope) -> Match.hitIf(condition.test(context, scope));
  }

  private static Comparison someElement(Selector selector, Condition condition) {
    return (context, scope) -> {
      Value list = selector.find(context);
      if (list == null || list.kind != Kind.LIST) {
        return Match.UNUSABLE;
      }
      for (Value item : list.items) {
        if (item != null && condition.test(item.read(Reading.ITEM), scope)) {
          return Match.HIT;
        }
      }
      return Match.MISS;
    };
  }

  private static Comparison exists(Selector selector) {
    return (context, scope) -> Match.hitIf(selector.find(context) != null);
  }

  private static Comparison hasType(Selector selector, Set<String> types) {
    return (context, scope) -> {
      Value value = selector.find(context);
      return value == null ? Match.UNUSABLE : Match.hitIf(types.contains(value.type()));
    };
  }

  private static Comparison hasSize(Selector selector, Matcher matcher) {
    return (context, scope) -> {
      Value value = selector.find(context);
      return value == null ? Match.UNUSABLE : matcher.test(value);
    };
  }
}
