package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.FlagIndex;

/**
 * An environment at one revision.
 *
 * @param environment the definitions
 * @param epoch changes when the cluster is restored from a backup; empty before the first snapshot
 * @param revision all changes up to this revision are included
 * @param changed the revision of the last change
 * @param changedAt the leader time of that change in milliseconds, which identifies the content
 *     together with its revision
 * @param index the environment's, repeated here to save every evaluation one dependent load
 */
record Copy(
    Environment environment,
    String epoch,
    long revision,
    long changed,
    long changedAt,
    Flag[] index) {
  static final Copy NONE = new Copy(Environment.EMPTY, "", 0, 0, 0);

  Copy(Environment environment, String epoch, long revision, long changed, long changedAt) {
    this(environment, epoch, revision, changed, changedAt, environment.index);
  }

  Flag flag(String key) {
    return FlagIndex.get(index, key);
  }

  boolean isEmpty() {
    return epoch.isEmpty();
  }
}
