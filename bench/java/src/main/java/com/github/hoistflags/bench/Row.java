package com.github.hoistflags.bench;

import dev.openfeature.sdk.Client;
import dev.openfeature.sdk.FeatureProvider;
import dev.openfeature.sdk.MutableContext;
import dev.openfeature.sdk.OpenFeatureAPI;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * One way to call an SDK. {@code call} returns a flag's value for a user, and {@code around} runs a
 * round of calls.
 */
record Row(
    String sdk, String context, BiPredicate<String, String> call, Consumer<Runnable> around) {
  static final String REUSED = "reused";

  static <C> Row reused(String sdk, Function<String, C> newContext, BiPredicate<String, C> get) {
    C known = newContext.apply(Workload.USERS.getLast());
    return new Row(sdk, REUSED, (flag, _) -> get.test(flag, known), Runnable::run);
  }

  static <C> Row perCall(String sdk, Function<String, C> newContext, BiPredicate<String, C> get) {
    return new Row(
        sdk, "new", (flag, user) -> get.test(flag, newContext.apply(user)), Runnable::run);
  }

  static Row throughOpenFeature(String sdk, FeatureProvider provider) {
    OpenFeatureAPI.getInstance().setProviderAndWait(sdk, provider);
    Client client = OpenFeatureAPI.getInstance().getClient(sdk);
    return new Row(
        sdk,
        "new, through OpenFeature",
        (flag, user) ->
            client.getBooleanValue(
                flag,
                false,
                new MutableContext(user)
                    .add("plan", "pro")
                    .add("country", "NL")
                    .add("age", 30)
                    .add("beta", true)),
        Runnable::run);
  }

  /** Returns the number of users who get true. */
  int callForUsers(String flag) {
    int served = 0;
    for (String user : Workload.USERS) {
      served += call.test(flag, user) ? 1 : 0;
    }
    return served;
  }

  /** Checks the results, so that no SDK is fast by being wrong. */
  void check(String flag) {
    double fraction = (double) callForUsers(flag) / Workload.USERS.size();
    boolean isHalf = context.equals(REUSED) || Math.abs(fraction - 0.5) < 0.15;
    if (flag.equals("split") ? !isHalf : fraction != 1) {
      throw new IllegalStateException(
          "%s, %s: %s is true for %s of the users".formatted(sdk, context, flag, fraction));
    }
  }
}
