package com.github.hoistflags.internal;

import com.github.hoistflags.Reason;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/** A compiled flag or config, or the {@link #deferred} form of one. */
public final class Flag {
  private static final Set<String> FIELDS =
      Set.of(
          "key",
          "kind",
          "type",
          "name",
          "description",
          "owner",
          "tags",
          "annotations",
          "metadata",
          "temporary",
          "expires",
          "archived",
          "clientVisible",
          "value",
          "enabled",
          "variants",
          "off",
          "prerequisites",
          "rules",
          "default");
  private static final Set<String> PREREQUISITE_FIELDS = Set.of("flag", "variants");
  private static final Set<String> RULE_FIELDS = Set.of("id", "description", "if", "then");
  private static final Set<String> SERVE_FIELDS = Set.of("variant", "split", "label");
  private static final String KILL = "kill";

  /** The longest JSON that an evaluation may have to compile. */
  private static final int MAX_DEFERRED_LENGTH = 4096;

  public final String key;

  /** The JSON of the definition. */
  public final String record;

  public final Map<String, Object> metadata;

  /** Whether browsers may see the flag. It is false for an archived flag. */
  public final boolean clientVisible;

  /** The splits that belong to experiments. */
  public final List<Splitter> experiments;

  /** The splits for which requests are counted. */
  public final List<Splitter> countedSplits;

  /** Saves evaluations a lookup. It needs no lock, because a stale false only repeats that. */
  public boolean warnedOutsideRequest;

  /**
   * The flags and segments that it names. They are resolved during evaluation, so their changes
   * need no recompilation.
   */
  final Set<String> references;

  final boolean selfContained;

  /**
   * Whether it can satisfy a prerequisite: it is not a config, and is not disabled, killed or
   * archived.
   */
  final boolean enabled;

  /** The result for every context, or null if the result depends on the context. */
  final Result constant;

  /** The prerequisites, the rules and the default. */
  private final Step[] steps;

  /** For each step, the table of the rules that start there, or null. */
  private final RuleTable[] tables;

  /** The lists of targeting keys with which the rules begin, or null. */
  private final StringLists keyLists;

  /** The result for a key in none of those lists, and then for each list; null if not fixed. */
  private final Result[] keyResults;

  /** The cached result of {@link #compiled}. Threads that race for it get equivalent flags. */
  private Flag compiled;

  /** Serves a result or a split if the condition holds or is null. */
  private record Step(Condition when, Result result, Splitter split) {}

  /** Compiles the JSON of a definition, or throws IllegalArgumentException. */
  public Flag(String record) {
    Fields flag = Fields.of("a flag", Json.parse(record));
    this.record = record;
    key = flag.requiredText("key").intern(); // Lookups by a literal then compare references.
    metadata = flag.object("metadata").map();
    clientVisible = flag.bool("clientVisible") && !flag.bool("archived");
    // This precedes validation, so that a kill or disable works even if the flag has unknown
    // fields.
    Result fixed = switchedOff(flag);
    if (fixed == null && flag.only(FIELDS).text("kind").equals("config")) {
      if (!flag.has("value")) {
        throw new IllegalArgumentException("a config needs a value");
      }
      fixed = Result.of(Reason.STATIC, flag.map().get("value"));
    }
    Clauses clauses = new Clauses();
    steps = fixed == null ? compileSteps(flag, clauses) : new Step[0];
    tables = new RuleTable[steps.length];
    if (fixed == null) {
      RuleTable[] ofRules = RuleTable.compile(flag.objects("rules"));
      System.arraycopy(ofRules, 0, tables, steps.length - 1 - ofRules.length, ofRules.length);
    }
    constant = steps.length == 1 ? steps[0].result : fixed;
    enabled = fixed == null && !flag.object("default").text("label").equals(KILL);
    references = Set.copyOf(clauses.references);
    selfContained = references.isEmpty();
    RuleTable first = selfContained && tables.length > 0 ? tables[0] : null;
    keyLists = first != null && first.selector.isTargetingKey() ? first.lists : null;
    keyResults = keyLists == null ? null : resultsOf(first);
    experiments = splitsWithLabel(label -> label.startsWith(Result.EXPERIMENT));
    countedSplits = splitsWithLabel(label -> label.endsWith(Result.COUNTED));
  }

  private Flag(Flag checked) {
    key = checked.key;
    record = checked.record;
    references = checked.references;
    selfContained = checked.selfContained;
    enabled = checked.enabled;
    metadata = Map.of();
    clientVisible = false;
    experiments = List.of();
    countedSplits = List.of();
    constant = null;
    steps = null;
    tables = null;
    keyLists = null;
    keyResults = null;
  }

  /**
   * Returns a form that keeps little more than the JSON, and is {@link #compiled} on first use. A
   * large flag, or one that is needed without its key, is returned as it is.
   */
  Flag deferred() {
    boolean keep =
        record.length() > MAX_DEFERRED_LENGTH
            || clientVisible
            || !experiments.isEmpty()
            || !countedSplits.isEmpty();
    return keep ? this : new Flag(this);
  }

  boolean isDeferred() {
    return steps == null;
  }

  /** Returns the form of a deferred flag that can be evaluated. */
  Flag compiled() {
    Flag flag = compiled;
    if (flag == null) {
      flag = new Flag(record);
      compiled = flag;
    }
    return flag;
  }

  /** Rejects unknown fields even if the flag is disabled, as it is when "enabled" is misspelt. */
  public static void checkFields(String record) {
    Fields.of("a flag", Json.parse(record)).only(FIELDS);
  }

  /**
   * Returns the result if lists of targeting keys decide it alone, and otherwise null. The
   * arguments are {@link Value#keyHead} and {@link Value#keyTail} of the context.
   */
  public Result decideByKey(long head, long tail) {
    return keyLists == null || tail == 0
        ? null
        : keyResults[keyLists.firstContaining(head, tail) - StringLists.NONE];
  }

  private List<Splitter> splitsWithLabel(Predicate<String> matches) {
    List<Splitter> splits = new ArrayList<>();
    for (Step step : steps) {
      if (step.split != null && step.split.label != null && matches.test(step.split.label)) {
        splits.add(step.split);
      }
    }
    return List.copyOf(splits);
  }

  private Result[] resultsOf(RuleTable first) {
    Result[] results = new Result[1 + first.length];
    Step next = steps[first.length];
    Arrays.setAll(
        results, i -> i > 0 ? steps[i - 1].result : next.when == null ? next.result : null);
    return results;
  }

  /** Evaluates a flag without a constant result. The last step always gives a result. */
  Result decide(Value context, Scope scope) {
    for (int i = 0; ; i++) {
      RuleTable table = tables[i];
      Value value = table == null ? null : table.selector.find(context);
      boolean matched = value != null && value.kind == Value.Kind.STRING;
      if (matched) {
        int offset = table.lists.firstContaining(value);
        if (offset == StringLists.NONE) {
          i += table.length - 1;
          continue;
        }
        if (offset > 0) { // As a predicted branch, this does not wait for the lookup.
          i += offset;
        }
      }
      Step step = steps[i];
      if (matched || step.when == null || step.when.test(context, scope)) {
        Result result = step.split == null ? step.result : step.split.choose(context);
        if (result != null) {
          return result;
        }
      }
    }
  }

  private Result switchedOff(Fields flag) {
    if (flag.bool("archived")) {
      return Result.NOT_FOUND;
    }
    if (flag.text("kind").equals("config") || !flag.has("variants")) {
      return null;
    }
    if (!flag.bool("enabled")) {
      return resultOf(flag, Reason.DISABLED, flag.text("off"), null, null);
    }
    Fields serve = flag.object("default");
    boolean killed =
        serve.text("label").equals(KILL)
            && !serve.text("variant").isEmpty()
            && flag.list("rules").isEmpty()
            && flag.list("prerequisites").isEmpty();
    return killed ? resultOf(flag, Reason.STATIC, serve.text("variant"), null, KILL) : null;
  }

  public boolean isKilled() {
    return constant != null && KILL.equals(constant.label);
  }

  public boolean isDisabled() {
    return constant != null && constant.reason == Reason.DISABLED;
  }

  private Step[] compileSteps(Fields flag, Clauses clauses) {
    if (!flag.text("kind", "flag").equals("flag")) {
      throw new IllegalArgumentException("unknown kind " + Text.quote(flag.text("kind")));
    }
    List<Step> all = new ArrayList<>();
    for (Fields prerequisite : flag.objects("prerequisites")) {
      String other = prerequisite.only(PREREQUISITE_FIELDS).requiredText("flag");
      Set<String> variants = new HashSet<>(prerequisite.texts("variants"));
      clauses.references.add(other);
      Condition unmet =
          (context, scope) -> {
            Result result = scope.evaluatePrerequisite(other, context);
            return result == null || !variants.contains(result.variant);
          };
      all.add(
          new Step(
              unmet,
              resultOf(flag, Reason.PREREQUISITE_FAILED, flag.text("off"), null, null),
              null));
    }
    for (Fields rule : flag.objects("rules")) {
      String id = rule.only(RULE_FIELDS).requiredText("id");
      all.add(
          compileStep(
              flag,
              clauses.allOf(rule.objects("if")),
              rule.object("then"),
              Reason.TARGETING_MATCH,
              id));
    }
    all.add(
        compileStep(
            flag,
            null,
            flag.object("default"),
            all.isEmpty() ? Reason.STATIC : Reason.DEFAULT,
            null));
    return all.toArray(Step[]::new);
  }

  private Step compileStep(
      Fields flag, Condition when, Fields serve, Reason reason, String ruleId) {
    String label = serve.only(SERVE_FIELDS).text("label", null);
    if (serve.has("split")) {
      return new Step(
          when,
          null,
          new Splitter(
              serve.object("split"),
              key,
              ruleId,
              label,
              (why, variant) -> resultOf(flag, why, variant, ruleId, label)));
    }
    if (serve.text("variant").isEmpty()) {
      throw new IllegalArgumentException(
          (ruleId == null ? "the default" : "rule " + Text.quote(ruleId))
              + " needs a variant or a split");
    }
    return new Step(when, resultOf(flag, reason, serve.text("variant"), ruleId, label), null);
  }

  private Result resultOf(Fields flag, Reason reason, String variant, String ruleId, String label) {
    if (variant.isEmpty()) {
      return Result.of(reason, null);
    }
    for (Fields candidate : flag.objects("variants")) {
      if (candidate.text("key").equals(variant)) {
        return new Result(reason, candidate.map().get("value"), this, variant, ruleId, label);
      }
    }
    throw new IllegalArgumentException("unknown variant " + Text.quote(variant));
  }
}
