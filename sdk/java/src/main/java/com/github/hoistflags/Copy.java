package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;

/**
 * An environment at one revision.
 *
 * @param environment the definitions
 * @param epoch changes when the cluster is restored from a backup; empty before the first snapshot
 * @param revision all changes up to this revision are included
 * @param changed the revision of the last change
 * @param changedAt the leader time of that change in milliseconds, which identifies the content
 *     together with its revision
 */
record Copy(Environment environment, String epoch, long revision, long changed, long changedAt) {
  static final Copy NONE = new Copy(Environment.EMPTY, "", 0, 0, 0);

  boolean isEmpty() {
    return epoch.isEmpty();
  }
}
