package com.github.hoistflags;

import com.github.hoistflags.RequestResult.Kind;
import java.util.ArrayList;
import java.util.List;

/**
 * One unit of work that is counted for rollouts; see sdk/spec/requests.md. It is thread-safe. It
 * counts and logs without holding its lock, because the application's logger may evaluate flags.
 */
final class Request extends RequestScope {
  static final int HANGING_AFTER_MS = 30_000;
  private static final int SLOW_AFTER_MS = 200;

  /** The variant from one rollout. The task is null for the request's own evaluations. */
  record Assignment(
      CountedLabel label, String variant, int group, boolean keyless, BoundTask task) {
    /** Reports whether the request belongs in RequestCounts.groups. */
    boolean compared() {
      return !keyless || variant.equals(label.candidate);
    }

    Assignment madeBy(BoundTask task) {
      return new Assignment(label, variant, group, keyless, task);
    }

    boolean provisional() {
      return task != null && !task.precedesResponse();
    }
  }

  /** Whether the servlet has started asynchronous processing. */
  volatile boolean async;

  private final double began = Clock.now();
  private final Thread thread = Thread.currentThread();

  /** Null for a job. */
  private final String method;

  /** The HTTP request in which a job runs, or null. */
  private final Request enclosing;

  // The remaining fields are guarded by this. The lists are replaced, never modified.

  /** Those of the clients whose filter or wrapper the request has passed. */
  private List<RequestCounter> counters = List.of();

  /** The evaluations that may still decide the variants. */
  private List<Assignment> pending = List.of();

  /** One assignment for each label; null until the request is counted. */
  private List<Assignment> counted;

  /** The time until the response; negative before the response. */
  private double tookMs = -1;

  private String path;
  private int status;
  private boolean failed;
  private boolean abandoned;
  private boolean ended;

  private Request(RequestCounter counter, String method, String path, Request enclosing) {
    this.method = method;
    this.path = path;
    this.enclosing = enclosing;
    if (counter != null) {
      counters = List.of(counter);
      counter.activity.beginObserved();
    }
  }

  static Request beginHttp(RequestCounter counter, String method, String path) {
    return new Request(counter, method, path, null);
  }

  /**
   * Begins a job; the counter may be null. In a bound task, which may outlive its request, a job
   * counts only for itself.
   */
  static Request beginJob(RequestCounter counter) {
    Request http =
        current() instanceof Request outer ? outer.method != null ? outer : outer.enclosing : null;
    return new Request(counter, null, null, http);
  }

  @Override
  Request request() {
    return this;
  }

  /** Records that the request has passed another filter, possibly that of another client. */
  synchronized void addCounter(RequestCounter counter) {
    if (!ended && !counters.contains(counter)) {
      counters = append(counters, counter);
      counter.activity.beginObserved();
    }
  }

  @Override
  boolean assign(Assignment next) {
    boolean enclosed = enclosing != null && enclosing.assign(next);
    RequestResult result;
    synchronized (this) {
      if (ended) {
        return enclosed;
      } else if (counted == null) {
        addPending(next);
        return true;
      } else if (find(counted, next.label) != null) {
        return true;
      }
      counted = append(counted, next);
      result = toResult();
    }
    next.label.counter.addRequest(next, result);
    return true;
  }

  /** Replaces the path in the log. */
  synchronized void setRoute(String route) {
    path = route;
  }

  /** Stops the request's clock. The caller decides whether the status is a failure. */
  synchronized void respond(int status) {
    stopClock(Clock.now());
    this.status = status;
  }

  /** Records that the caller has not received a response. */
  synchronized void abandon() {
    abandoned = true;
  }

  /** Marks the request as failed, also after its end. */
  void fail() {
    List<Assignment> late;
    RequestResult result;
    synchronized (this) {
      late = counted == null || failed ? List.of() : counted;
      failed = true;
      result = toResult();
    }
    late.forEach(each -> each.label.counter.addFailure(each, result));
  }

  /** Counts the request, unless it was counted while it ran. */
  void end() {
    count(Clock.now(), true);
  }

  void countIfOverdue(double now) {
    if (now - began >= HANGING_AFTER_MS) {
      count(now, false);
    }
  }

  /** Fails and ends the request if its thread has called System.exit, which never returns. */
  void failIfExiting() {
    for (StackTraceElement frame : thread.getStackTrace()) {
      if (frame.getClassName().equals("java.lang.Runtime")
          && frame.getMethodName().equals("exit")) {
        fail();
        end();
      }
    }
  }

  private void count(double now, boolean ending) {
    List<Assignment> evaluated;
    List<Assignment> decisive;
    RequestResult result;
    synchronized (this) {
      if (ended) {
        return;
      }
      ended = ending;
      stopClock(now);
      result = toResult();
      if (counted == null) {
        // A task that is still running may be why there was no timely response.
        counted = selectDecisive(failed || abandoned || now - began >= HANGING_AFTER_MS);
      }
      decisive = counted;
      evaluated = pending;
      pending = List.of();
    }
    for (Assignment each : evaluated) {
      RequestCounter counter = each.label.counter;
      counter.running.remove(this);
      Assignment selected = find(decisive, each.label);
      if (selected == each) {
        counter.addRequest(each, result);
      } else if (selected == null) {
        counter.warnOutsideRequest(each.label.flag);
      }
    }
    if (ending) {
      countAsOther(decisive, result);
    }
  }

  /** Requires that the request has ended, so that its counters no longer change. */
  private void countAsOther(List<Assignment> decisive, RequestResult result) {
    for (RequestCounter counter : counters) {
      for (CountedLabel label : counter.currentLabels()) {
        Assignment selected = find(decisive, label);
        if (selected == null || !selected.compared()) {
          counter.addOther(label, result);
        }
      }
      counter.activity.endObserved();
    }
  }

  // The remaining instance methods require the lock.

  private void addPending(Assignment next) {
    for (Assignment earlier : pending) {
      if (earlier.label == next.label
          && (earlier.task == next.task || !earlier.provisional())
          && (earlier.compared() || !next.compared())) {
        return;
      }
    }
    pending = append(pending, next);
    next.label.counter.running.add(this);
  }

  /** Returns the first assignment of each label, preferring those that are compared. */
  private List<Assignment> selectDecisive(boolean withProvisional) {
    List<Assignment> selected = new ArrayList<>(pending.size());
    for (Assignment each : pending) {
      Assignment earlier = find(selected, each.label);
      if ((earlier == null || !earlier.compared()) && (withProvisional || !each.provisional())) {
        selected.remove(earlier);
        selected.add(each);
      }
    }
    return selected;
  }

  private void stopClock(double now) {
    if (tookMs < 0) {
      tookMs = now - began;
    }
  }

  private RequestResult toResult() {
    return new RequestResult(classify(), tookMs, method, path, status);
  }

  private Kind classify() {
    if (failed) {
      return Kind.FAILED;
    } else if (tookMs >= HANGING_AFTER_MS) {
      return Kind.HANGING;
    } else if (abandoned) {
      return Kind.ABANDONED;
    } else if (status / 100 == 4) {
      return Kind.CLIENT_ERROR;
    } else if (status / 100 == 3 && status != 304) {
      return Kind.REDIRECT;
    }
    return tookMs > SLOW_AFTER_MS ? Kind.SLOW : Kind.HEALTHY;
  }

  private static Assignment find(List<Assignment> assignments, CountedLabel label) {
    for (Assignment each : assignments) {
      if (each.label == label) {
        return each;
      }
    }
    return null;
  }

  private static <T> List<T> append(List<T> list, T element) {
    if (list.isEmpty()) {
      return List.of(element);
    }
    List<T> longer = new ArrayList<>(list);
    longer.add(element);
    return longer;
  }
}
