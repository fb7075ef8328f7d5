package com.github.hoistflags;

import java.io.IOException;
import java.net.Authenticator;
import java.net.InetSocketAddress;
import java.net.PasswordAuthentication;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Responds to a proxy's Basic challenge with credentials from the JVM's default authenticator. An
 * HttpClient with an authenticator could do that, but before Java 24 it drops the Authorization
 * header, which holds the token.
 */
final class ProxyLogin {
  static final int CHALLENGE_STATUS = 407;
  private static final Pattern BASIC =
      Pattern.compile("(?i)(?:^|,)\\s*Basic\\b(?:.*?realm=\"([^\"]*)\")?");

  private record Credentials(InetSocketAddress proxy, String header) {}

  private final ProxySelector selector = ProxySelector.getDefault();

  /** The last credentials, which save a round trip; null before the first challenge. */
  private volatile Credentials cached;

  /** Sends a request, and repeats it once if the proxy requires credentials. */
  void send(HttpClient http, HttpRequest request, HttpResponse.BodyHandler<Void> handler)
      throws IOException, InterruptedException {
    Credentials known = cached;
    boolean usable = known != null && known.proxy.equals(proxyFor(request.uri()));
    HttpResponse<Void> response = http.send(usable ? authorize(request, known) : request, handler);
    if (response.statusCode() != CHALLENGE_STATUS) {
      return;
    }
    Credentials fresh = requestCredentials(request.uri(), response);
    cached = fresh;
    if (http.send(authorize(request, fresh), handler).statusCode() == CHALLENGE_STATUS) {
      cached = null;
      throw new IOException(
          "the proxy rejected the credentials (HTTP 407); check the user and password"
              + (request.uri().getScheme().equals("https")
                  ? ". For https, the JVM sends them only with -Djdk.http.auth.tunneling.disabledSchemes="
                  : ""));
    }
  }

  private Credentials requestCredentials(URI uri, HttpResponse<Void> challenge) throws IOException {
    Matcher basic =
        BASIC.matcher(String.join(",", challenge.headers().allValues("Proxy-Authenticate")));
    InetSocketAddress proxy = proxyFor(uri);
    if (proxy == null || !basic.find()) {
      throw new IOException(
          "the proxy requires credentials (HTTP 407), but the client supports only Basic"
              + " authentication with a proxy from the JVM's settings");
    }
    PasswordAuthentication login =
        Authenticator.requestPasswordAuthentication(
            proxy.getHostString(),
            proxy.getAddress(),
            proxy.getPort(),
            "http",
            Objects.requireNonNullElse(basic.group(1), ""),
            "basic",
            uri.toURL(),
            Authenticator.RequestorType.PROXY);
    if (login == null) {
      throw new IOException(
          "the proxy requires credentials; provide them with java.net.Authenticator.setDefault");
    }
    String pair = login.getUserName() + ":" + new String(login.getPassword());
    return new Credentials(
        proxy,
        "Basic " + Base64.getEncoder().encodeToString(pair.getBytes(StandardCharsets.UTF_8)));
  }

  /** Returns the proxy that HttpClient chooses, or null for a direct connection. */
  InetSocketAddress proxyFor(URI uri) {
    List<Proxy> proxies = selector == null ? List.of() : selector.select(uri);
    return proxies.isEmpty() || proxies.get(0).type() != Proxy.Type.HTTP
        ? null
        : (InetSocketAddress) proxies.get(0).address();
  }

  /** HttpClient sends this header only to the proxy, never through a tunnel. */
  private static HttpRequest authorize(HttpRequest request, Credentials credentials) {
    return HttpRequest.newBuilder(request, (name, value) -> true)
        .header("Proxy-Authorization", credentials.header)
        .build();
  }
}
