package com.github.hoistflags.bench;

import java.io.Closeable;
import java.util.List;

/** An SDK with the flags of the workload. */
interface Sdk extends Closeable {
  List<Row> rows();
}
