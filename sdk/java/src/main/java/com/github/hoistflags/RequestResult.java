package com.github.hoistflags;

/** The state of a request when it is counted. A job has no method or path, and the status 0. */
record RequestResult(Kind kind, double tookMs, String method, String path, int status) {
  private static final int FIRST_BUCKET_MS = 25;

  enum Kind {
    HEALTHY("healthy"),
    SLOW("slow"),
    FAILED("failed"),
    HANGING("hanging"),
    ABANDONED("abandoned"),
    CLIENT_ERROR("4xx"),
    REDIRECT("redirect"),
    /** A failure outside the comparison. */
    OTHER("other");

    final String logName;

    Kind(String logName) {
      this.logName = logName;
    }
  }

  int durationBucket() {
    int bucket = 0;
    while (tookMs > FIRST_BUCKET_MS << bucket) {
      bucket++;
    }
    return bucket;
  }
}
