package com.github.hoistflags;

import java.util.concurrent.Future;

/**
 * A task that runs for a request on another thread. Its evaluations are provisional until it
 * returns, because a response that does not wait for a task is no evidence of that task's health.
 */
final class BoundTask extends RequestScope implements Runnable {
  private final Request request;
  private final Runnable task;

  /** Such a task ends its request, so it cannot always return first. */
  private final boolean producesResponse;

  private volatile boolean returned;

  BoundTask(RequestScope scope, Runnable task) {
    this.request = scope.request();
    this.task = task;
    producesResponse = scope == request && request.async;
  }

  @Override
  public void run() {
    RequestScope outer = swap(this);
    try {
      task.run();
      returned = true;
    } finally {
      swap(outer);
    }
  }

  /** Reports whether a response that ends now can reflect the task's result. */
  boolean precedesResponse() {
    // A future wakes the request's thread before its task returns.
    return producesResponse
        || returned
        || (task instanceof Future<?> future && future.isDone() && !future.isCancelled());
  }

  @Override
  Request request() {
    return request;
  }

  @Override
  boolean assign(Request.Assignment assignment) {
    return request.assign(assignment.madeBy(this));
  }
}
