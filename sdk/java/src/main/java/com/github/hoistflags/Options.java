package com.github.hoistflags;

import com.github.hoistflags.internal.Text;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;

/**
 * The immutable options of a client. Builder methods throw IllegalArgumentException for an invalid
 * value.
 */
public final class Options {
  static final Duration DEFAULT_CACHE_WAIT = Duration.ofSeconds(1);

  static final int MAX_NAME_BYTES = 128;

  final List<String> addresses;
  final String token;
  final String tenant;
  final String environment;
  final Path cacheFile;
  final Path offlineFile;
  final Duration cacheWait;
  final Duration startTimeout;
  final double staleAfterMs;
  final WhenStale whenStale;
  final List<Consumer<? super Details<?>>> hooks;
  final List<String> exposureAttributes;
  final List<String> units;
  final String application;
  final String applicationVersion;
  final String instance;
  final boolean sampleContexts;
  final boolean reportUse;
  final boolean shutdownHook;
  final SSLContext sslContext;

  /** Null for the default. */
  final System.Logger logger;

  Options(Builder builder) {
    addresses = builder.addresses;
    token = builder.token;
    tenant = builder.tenant;
    environment = builder.environment;
    cacheFile = builder.cacheFile;
    offlineFile = builder.offlineFile;
    cacheWait = builder.cacheWait;
    startTimeout = builder.startTimeout;
    staleAfterMs =
        builder.staleAfter != null
            ? Clock.millis(builder.staleAfter)
            : addresses.isEmpty() ? Double.POSITIVE_INFINITY : 15_000;
    whenStale = builder.whenStale;
    hooks = List.copyOf(builder.hooks);
    exposureAttributes = builder.exposureAttributes;
    units = builder.units;
    application = builder.application;
    applicationVersion = builder.applicationVersion;
    instance = builder.instance;
    sampleContexts = builder.sampleContexts;
    reportUse = builder.reportUse;
    shutdownHook = builder.shutdownHook;
    sslContext = builder.sslContext;
    logger = builder.logger;
  }

  /** Returns a builder. It needs {@link Builder#addr} or {@link Builder#offlineFile}. */
  public static Builder builder() {
    return new Builder();
  }

  /** Collects options. For strings, paths, the logger and the SSL context, null means unset. */
  public static final class Builder {
    private List<String> addresses = List.of();
    private String token = "";
    private String tenant = "";
    private String environment = "";
    private Path cacheFile;
    private Path offlineFile;
    private Duration cacheWait = DEFAULT_CACHE_WAIT;
    private Duration startTimeout = Duration.ofSeconds(10);
    private Duration staleAfter;
    private WhenStale whenStale = WhenStale.SERVE;
    private final List<Consumer<? super Details<?>>> hooks = new ArrayList<>();
    private List<String> exposureAttributes = List.of();
    private List<String> units = List.of();
    private String application = "";
    private String applicationVersion = "";
    private String instance = "";
    private boolean sampleContexts;
    private boolean reportUse = true;
    private boolean shutdownHook = true;
    private SSLContext sslContext;
    private System.Logger logger;

    private Builder() {}

    /**
     * Sets the servers or edges: URLs such as {@code http://10.0.0.1:7700}, separated by commas.
     */
    public Builder addr(String addr) {
      addresses =
          Arrays.stream(trim(addr).split("[\\s,]+"))
              .filter(address -> !address.isEmpty())
              .map(Builder::parseAddress)
              .toList();
      return this;
    }

    /** Sets a token from {@code hoist token create --kind server}. */
    public Builder token(String token) {
      this.token = header("token", token);
      return this;
    }

    /** Sets the tenant. The default is the token's. */
    public Builder tenant(String tenant) {
      this.tenant = header("tenant", tenant);
      return this;
    }

    /** Sets the environment. The default is the token's. */
    public Builder environment(String environment) {
      this.environment = header("environment", environment);
      return this;
    }

    /**
     * Stores the last known flags, for starting while no server responds. Without {@link
     * #environment}, the file is bound to the token.
     */
    public Builder cacheFile(Path cacheFile) {
      this.cacheFile = cacheFile;
      return this;
    }

    /**
     * Sets how long the start waits for a server before it uses the cache file. The default is 1 s;
     * zero does not wait. The default also replaces zero if no tenant is set and the file was
     * written with another token.
     */
    public Builder cacheWait(Duration cacheWait) {
      this.cacheWait = atLeast("cacheWait", cacheWait, 0);
      return this;
    }

    /** Serves a file from {@code hoist export --format sdk}, and contacts no server. */
    public Builder offlineFile(Path offlineFile) {
      this.offlineFile = offlineFile;
      return this;
    }

    /**
     * Sets how long {@link HoistClient#open} and {@link HoistClient#waitReady} wait for flags. The
     * default is 10 s.
     */
    public Builder startTimeout(Duration startTimeout) {
      this.startTimeout = atLeast("startTimeout", startTimeout, 0);
      return this;
    }

    /**
     * Sets the age at which flags are stale, at least 5 s. The default is 15 s, and never for an
     * offline file.
     */
    public Builder staleAfter(Duration staleAfter) {
      this.staleAfter =
          atLeast("staleAfter", staleAfter, 5); // Servers send a progress mark every second.
      return this;
    }

    /** Sets what is served while flags are stale. The default is {@link WhenStale#SERVE}. */
    public Builder whenStale(WhenStale whenStale) {
      check(whenStale != null, "whenStale", "SERVE, DEFAULT or ERROR");
      this.whenStale = whenStale;
      return this;
    }

    /**
     * Adds a function that the evaluating thread calls after each evaluation. Its exceptions are
     * logged.
     */
    public Builder addHook(Consumer<? super Details<?>> hook) {
      check(hook != null, "hook", "a function");
      hooks.add(hook);
      return this;
    }

    /**
     * Sets the context attributes that exposures may carry. Each is sent only for experiments that
     * declare it. The default is none.
     */
    public Builder exposureAttributes(List<String> names) {
      boolean valid =
          names != null
              && names.size() <= 32
              && names.stream()
                  .allMatch(name -> name != null && !name.isEmpty() && !name.startsWith("/"));
      check(valid, "exposureAttributes", "at most 32 names of top-level context attributes");
      exposureAttributes = List.copyOf(names);
      return this;
    }

    /**
     * Sets further context attributes whose values outcomes carry as IDs. They are needed for
     * experiments on flags that the token cannot read. The default is none.
     */
    public Builder units(List<String> names) {
      boolean valid =
          names != null
              && names.size() <= 32
              && names.stream().allMatch(name -> name != null && !name.isEmpty());
      check(valid, "units", "at most 32 names of context attributes");
      units = List.copyOf(names);
      return this;
    }

    /**
     * Names the application in usage reports. The default is $HOIST_APPLICATION,
     * $OTEL_SERVICE_NAME, or the main jar or class.
     */
    public Builder application(String application) {
      this.application = name("application", application);
      return this;
    }

    /**
     * Sets the application's version in usage reports. The default is $HOIST_APPLICATION_VERSION.
     */
    public Builder applicationVersion(String applicationVersion) {
      this.applicationVersion = name("applicationVersion", applicationVersion);
      return this;
    }

    /** Names this process in usage reports. The default is $HOIST_INSTANCE or the host name. */
    public Builder instance(String instance) {
      this.instance = name("instance", instance);
      return this;
    }

    /**
     * Adds up to 100 evaluated contexts, with their values, to each usage report, for the impact
     * preview. The default is false.
     */
    public Builder sampleContexts(boolean sampleContexts) {
      this.sampleContexts = sampleContexts;
      return this;
    }

    /**
     * Reports the client's identity and revision, evaluation counts, and the names and types of
     * attributes. The default is true.
     */
    public Builder reportUse(boolean reportUse) {
      this.reportUse = reportUse;
      return this;
    }

    /**
     * Sends the last reports, and announces the client's exit, as soon as the JVM starts to shut
     * down. The default is true. Turn it off if the application serves requests during its shutdown
     * and then closes the client, as Spring Boot does: the client then stays listed until it is
     * closed.
     */
    public Builder shutdownHook(boolean shutdownHook) {
      this.shutdownHook = shutdownHook;
      return this;
    }

    /**
     * Sets the trusted certificates and the client certificate. The default is the JVM's. It
     * replaces {@link #caFile}.
     */
    public Builder sslContext(SSLContext sslContext) {
      this.sslContext = sslContext;
      return this;
    }

    /**
     * Reads a PEM file, and trusts only its certificate authorities. It replaces {@link
     * #sslContext}.
     */
    public Builder caFile(Path caFile) {
      return sslContext(caFile == null ? null : Server.trust(caFile));
    }

    /** Sets the logger for warnings. The default is the system logger "com.github.hoistflags". */
    public Builder logger(System.Logger logger) {
      this.logger = logger;
      return this;
    }

    /**
     * Returns the options, or throws IllegalArgumentException if they are incomplete or
     * contradictory.
     */
    public Options build() {
      if (offlineFile == null) {
        check(
            !addresses.isEmpty(),
            "addr",
            "a URL such as http://127.0.0.1:7700, or the option offlineFile instead");
      } else {
        check(
            addresses.isEmpty() && cacheFile == null,
            "offlineFile",
            "neither addr nor cacheFile beside it");
      }
      return new Options(this);
    }

    /** The hosts for which an address without a scheme means HTTP. */
    private static final String LOOPBACK = "(?i)localhost|127(\\.\\d+){3}|\\[::1]";

    private static String parseAddress(String address) {
      check(!address.contains("@"), "addr", "no user or password; use the option token");
      String expected =
          "a URL such as http://127.0.0.1:7700, with a host name of letters, digits, hyphens and underscores";
      String what = "addr " + Text.quote(address);
      try {
        URI url = new URI(address.contains("://") ? address : "http://" + address);
        URI checked = new URI(url.toString().replace('_', 'x')); // URI rejects such host names.
        check(
            checked.getHost() != null
                && checked.getPort() <= 65535
                && url.getScheme().matches("(?i)https?"),
            what,
            expected);
        check(
            url.getHost() != null || url.getScheme().equalsIgnoreCase("http"),
            what,
            "a host name without underscores, which Java's TLS does not accept");
        check(
            address.contains("://") || checked.getHost().matches(LOOPBACK),
            what,
            "a scheme: write https://"
                + address
                + ", or "
                + url
                + " to send the token unencrypted");
        return url.getScheme().toLowerCase(Locale.ROOT)
            + "://"
            + url.getRawAuthority()
            + url.getRawPath().replaceAll("/$", "");
      } catch (URISyntaxException e) {
        throw new IllegalArgumentException("invalid " + what + ": expected " + expected, e);
      }
    }

    private static String header(String option, String value) {
      check(trim(value).matches("[ -~]*"), option, "one line of ASCII text");
      return trim(value);
    }

    private static String name(String option, String value) {
      String name = trim(value);
      check(
          Text.clip(name, MAX_NAME_BYTES).equals(name) && name.matches("\\P{Cc}*"),
          option,
          "one line of at most " + MAX_NAME_BYTES + " bytes");
      return name;
    }

    private static Duration atLeast(String option, Duration value, int seconds) {
      check(value != null && value.getSeconds() >= seconds, option, "at least " + seconds + " s");
      return value;
    }

    /** Secrets and environment files often add a trailing newline. */
    private static String trim(String value) {
      return value == null ? "" : value.strip();
    }

    /** The message omits the value, which may be a secret. */
    private static void check(boolean valid, String option, String expected) {
      if (!valid) {
        throw new IllegalArgumentException("invalid " + option + ": expected " + expected);
      }
    }
  }
}
