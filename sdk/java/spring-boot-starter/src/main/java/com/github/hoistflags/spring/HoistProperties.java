package com.github.hoistflags.spring;

import com.github.hoistflags.Options;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.util.StringUtils;

/**
 * The properties of the starter's client.
 *
 * @param addr Servers or edges, separated by commas.
 * @param token Token of the kind server.
 * @param tenant Tenant, if it is not the token's.
 * @param environment Environment, if it is not the token's.
 * @param application Name of the application, if it is not spring.application.name.
 * @param cacheFile File that stores the last known flags. An empty value turns it off.
 * @param offlineFile File from "hoist export --format sdk" to serve instead of connecting.
 * @param caFile PEM file with the certificate authorities to trust.
 * @param startTimeout How long the start waits for flags.
 * @param units Further context attributes whose values outcomes carry as IDs.
 * @param exposureAttributes Context attributes that exposures may carry.
 * @param testMode Whether to serve the TestFlags bean instead of connecting.
 */
@ConfigurationProperties("hoist")
record HoistProperties(
    @DefaultValue List<String> addr,
    String token,
    String tenant,
    String environment,
    String application,
    @DefaultValue("flags.cache") String cacheFile,
    String offlineFile,
    String caFile,
    @DefaultValue("3s") Duration startTimeout,
    @DefaultValue List<String> units,
    @DefaultValue List<String> exposureAttributes,
    boolean testMode) {

  /** Returns the client's options, or throws IllegalArgumentException. */
  Options toOptions(String defaultApplication) {
    boolean offline = isOffline();
    if (addr.isEmpty() && !offline) {
      throw new IllegalArgumentException(
          "hoist.addr is not set: set it and hoist.token, or the variables HOIST_ADDR and HOIST_TOKEN,"
              + " or set hoist.offline-file; in tests, set hoist.test-mode=true to get the defaults in your code");
    } else if (!addr.isEmpty() && offline) {
      throw new IllegalArgumentException(
          "hoist.addr and hoist.offline-file are both set: remove one, or give it an empty value;"
              + " the variable HOIST_ADDR overrides hoist.addr, so unset it too");
    }
    return Options.builder()
        .addr(String.join(",", addr))
        .token(token)
        .tenant(tenant)
        .environment(environment)
        .application(
            application == null || application.isBlank() ? defaultApplication : application)
        .cacheFile(offline ? null : toPath(cacheFile))
        .offlineFile(offlinePath())
        .caFile(toReadablePath("hoist.ca-file", caFile))
        .startTimeout(startTimeout)
        .units(units)
        .exposureAttributes(exposureAttributes)
        .shutdownHook(false) // Spring closes the client after the last request.
        .build();
  }

  boolean isOffline() {
    return StringUtils.hasText(offlineFile);
  }

  /** Returns the offline file, or null. */
  Path offlinePath() {
    return toReadablePath("hoist.offline-file", offlineFile);
  }

  /** Omits the token. */
  @Override
  public String toString() {
    return "HoistProperties[addr=" + addr + "]";
  }

  /** A resource may be inside a jar, so it is copied to a temporary file. */
  private static Path toReadablePath(String property, String location) {
    if (location == null || !location.matches("(classpath|file):.*")) {
      return toPath(location);
    }
    try (InputStream in = new DefaultResourceLoader().getResource(location).getInputStream()) {
      Path copy = Files.createTempFile(property + "-", null);
      copy.toFile().deleteOnExit();
      return Files.write(copy, in.readAllBytes());
    } catch (IOException e) {
      throw new IllegalArgumentException("cannot read " + property + ": " + e.getMessage(), e);
    }
  }

  private static Path toPath(String name) {
    return StringUtils.hasText(name) ? Path.of(name) : null;
  }
}
