package com.github.hoistflags.bench;

import java.io.IOException;

/** An SDK with the flags of the workload, and a prepared context for each user. */
interface Sdk {
  boolean evaluate(String flag, int user);

  void close() throws IOException;
}
