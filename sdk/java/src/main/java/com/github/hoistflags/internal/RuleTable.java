package com.github.hoistflags.internal;

import java.util.List;
import java.util.Set;

/**
 * Finds the first match among consecutive rules that compare one attribute with plain lists of
 * strings, in one lookup.
 */
final class RuleTable {
  private static final Set<String> PLAIN_FIELDS = Set.of("attribute", "operator", "values");

  final Selector selector;

  /** The number of rules. */
  final int length;

  /** The values of each rule. */
  final StringLists lists;

  private RuleTable(String attribute, List<Fields> rules) {
    selector = new Selector(attribute);
    length = rules.size();
    lists =
        new StringLists(
            rules.stream()
                .map(
                    rule ->
                        rule.objects("if").get(0).texts("values").stream()
                            .map(Value::string)
                            .toList())
                .toList());
  }

  /** Returns for each rule the table that starts there, or null. */
  static RuleTable[] compile(List<Fields> rules) {
    RuleTable[] tables = new RuleTable[rules.size()];
    List<String> attributes = rules.stream().map(RuleTable::plainAttribute).toList();
    for (int start = 0, end = 1; start < rules.size(); start = end++) {
      String attribute = attributes.get(start);
      while (attribute != null && end < rules.size() && attribute.equals(attributes.get(end))) {
        end++;
      }
      tables[start] =
          attribute != null ? new RuleTable(attribute, rules.subList(start, end)) : null;
    }
    return tables;
  }

  private static String plainAttribute(Fields rule) {
    List<Fields> clauses = rule.objects("if");
    if (clauses.size() != 1) {
      return null;
    }
    Fields clause = clauses.get(0);
    boolean plain =
        clause.text("operator").equals("in")
            && PLAIN_FIELDS.containsAll(clause.map().keySet())
            && clause.list("values").stream().allMatch(String.class::isInstance);
    return plain ? clause.text("attribute", null) : null;
  }
}
