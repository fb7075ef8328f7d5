package com.github.hoistflags;

/** What a thread's evaluations belong to: a request, or a task that is bound to a request. */
abstract class RequestScope {
  private static final ThreadLocal<RequestScope> CURRENT = new ThreadLocal<>();

  /** Returns the scope of this thread, or null. */
  static RequestScope current() {
    return CURRENT.get();
  }

  /** Sets the scope of this thread, and returns the previous scope. Both may be null. */
  static RequestScope swap(RequestScope next) {
    RequestScope previous = CURRENT.get();
    CURRENT.set(next);
    return previous;
  }

  abstract Request request();

  /** Records an evaluation, and returns false if the request has ended. */
  abstract boolean assign(Request.Assignment assignment);
}
