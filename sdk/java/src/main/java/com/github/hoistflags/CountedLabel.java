package com.github.hoistflags;

import com.github.hoistflags.RequestResult.Kind;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.internal.Splitter;
import com.github.hoistflags.internal.Text;

/**
 * A counted label of one client, which logs its first unhealthy requests. It keeps its identity for
 * as long as the flag has the label. It is thread-safe.
 */
final class CountedLabel {
  private static final int LINES_PER_KIND = 3;
  private static final int MAX_METHOD = 20;
  private static final int MAX_PATH = 100;

  final RequestCounter counter;
  final String flag;
  final String name;
  final String candidate;
  final double firstSeen = Clock.now();

  // The remaining fields are guarded by this.
  private final long[] requestsByKind = new long[Kind.values().length];
  private int loggedSlowBucket;

  CountedLabel(RequestCounter counter, String flag, Splitter split) {
    this.counter = counter;
    this.flag = flag;
    name = split.label;
    candidate = split.candidate;
  }

  void logIfUnhealthy(RequestResult result, String variant) {
    if (result.kind() != Kind.HEALTHY && variant.equals(candidate)) {
      log(result.kind(), " variant=" + variant, result);
    }
  }

  void logOtherFailure(RequestResult result) {
    log(Kind.OTHER, "", result);
  }

  private void log(Kind kind, String variantField, RequestResult result) {
    if (!claimLine(kind, result)) {
      return;
    }
    String line = "unhealthy request for flag " + flag + ": kind=" + kind.logName + variantField;
    if (result.path() != null) {
      String path = result.path().split(";", 2)[0]; // A parameter can be the session's ID.
      line += " method=" + Text.clip(result.method(), MAX_METHOD);
      line += " path=" + Json.write(Text.clip(path, MAX_PATH));
    }
    if (result.status() != 0) {
      line += " status=" + result.status();
    }
    counter.events.log(line + " duration=" + (long) result.tookMs() + "ms");
  }

  private synchronized boolean claimLine(Kind kind, RequestResult result) {
    if (kind != Kind.SLOW) {
      return ++requestsByKind[kind.ordinal()] <= LINES_PER_KIND;
    }
    int previous = loggedSlowBucket;
    loggedSlowBucket = Math.max(previous, result.durationBucket());
    return loggedSlowBucket > previous;
  }
}
