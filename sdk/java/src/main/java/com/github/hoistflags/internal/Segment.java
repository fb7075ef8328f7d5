package com.github.hoistflags.internal;

import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** A compiled, immutable segment. */
public final class Segment {
  private static final Set<String> FIELDS =
      Set.of("key", "name", "description", "annotations", "by", "include", "exclude", "rules");
  private static final Set<String> RULE_FIELDS = Set.of("if");

  /** An edit copies the earlier edits. Beyond this number they are merged into the include list. */
  private static final int MAX_EDITS = 4096;

  public final String key;

  /** The number of keys in the include list. */
  public final int included;

  final Set<String> references;

  /** The definition without its include list. */
  private final Map<String, Object> frame;

  private final Selector selector;
  private final Set<String> exclude;
  private final Condition[] rules;

  /**
   * Shared with the edited versions, because it may have a million keys that change one at a time.
   */
  private final Set<String> include;

  /** Overrides {@link #include}: true for an added key, false for a removed one. */
  private final Map<String, Boolean> edits;

  /** Null after an edit. */
  private final String json;

  /** Compiles the JSON of a definition, or throws IllegalArgumentException. */
  public Segment(String record) {
    Fields segment = Fields.of("a segment", Json.parse(record)).only(FIELDS);
    Clauses clauses = new Clauses();
    json = record;
    key = segment.requiredText("key");
    frame = new LinkedHashMap<>(segment.map());
    frame.remove("include");
    selector = new Selector(segment.text("by", Selector.TARGETING_KEY));
    include = new LinkedHashSet<>(segment.texts("include"));
    exclude = new HashSet<>(segment.texts("exclude"));
    edits = new LinkedHashMap<>();
    included = include.size();
    rules =
        segment.objects("rules").stream()
            .map(rule -> clauses.allOf(rule.only(RULE_FIELDS).objects("if")))
            .toArray(Condition[]::new);
    references = Set.copyOf(clauses.references);
  }

  /** Copies a segment with an edit of its include list: first the removals, then the additions. */
  public Segment(Segment from, List<String> remove, List<String> append) {
    key = from.key;
    references = from.references;
    frame = from.frame;
    selector = from.selector;
    exclude = from.exclude;
    rules = from.rules;
    json = null;
    boolean merge = from.edits.size() > MAX_EDITS;
    include = merge ? from.members() : from.include;
    edits = merge ? new LinkedHashMap<>() : new LinkedHashMap<>(from.edits);
    int count = from.included;
    for (String member : remove) {
      count -= includes(member) ? 1 : 0;
      edits.put(member, false);
    }
    for (String member : append) {
      count += includes(member) ? 0 : 1;
      edits.put(member, true);
    }
    included = count;
  }

  /** Returns the JSON of the definition. */
  public String record() {
    if (json != null) {
      return json;
    }
    Map<String, Object> definition = new LinkedHashMap<>(frame);
    definition.put("include", members());
    return Json.write(definition);
  }

  /**
   * Reports whether the context is a member. The include and exclude lists take precedence over the
   * rules.
   */
  boolean contains(Value context, Scope scope) {
    String member = selector.findKey(context);
    if (member != null && includes(member)) {
      return true;
    }
    if (member != null && exclude.contains(member)) {
      return false;
    }
    for (Condition rule : rules) {
      if (rule.test(context, scope)) {
        return true;
      }
    }
    return false;
  }

  private boolean includes(String member) {
    Boolean edited = edits.get(member);
    return edited != null ? edited : include.contains(member);
  }

  private Set<String> members() {
    Set<String> members = new LinkedHashSet<>(include);
    members.addAll(edits.keySet());
    members.removeIf(member -> !includes(member));
    return members;
  }
}
