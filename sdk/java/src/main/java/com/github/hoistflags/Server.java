package com.github.hoistflags;

import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpRequest;
import java.nio.ByteBuffer;
import java.nio.channels.UnresolvedAddressException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.List;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** One server or edge. It speaks the Connect protocol with protobuf over HTTP/1.1. */
final class Server {
  static final String REPORT_USE = "SyncService/ReportUse";
  static final String RECORD_EVENTS = "EventService/Record";
  static final double CALL_TIMEOUT_MS = 10_000;

  /** The base URL. */
  final String address;

  private final Options options;
  private final Http http;
  private final ProxyLogin proxyLogin = new ProxyLogin();
  private final DirectClient direct;

  private Server(String address, Options options, Http http) {
    this.address = address;
    this.options = options;
    this.http = http;
    direct = http.addDirectClient(address);
  }

  static List<Server> all(Options options, Http http) {
    return options.addresses.stream().map(address -> new Server(address, options, http)).toList();
  }

  /** Returns a context that trusts the certificates of a PEM file. */
  static SSLContext trust(Path caFile) {
    try (InputStream in = Files.newInputStream(caFile)) {
      KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      for (Certificate certificate :
          CertificateFactory.getInstance("X.509").generateCertificates(in)) {
        store.setCertificateEntry("ca-" + store.size(), certificate);
      }
      if (store.size() == 0) {
        throw new GeneralSecurityException("it has no certificate");
      }
      TrustManagerFactory trust =
          TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(store);
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(null, trust.getTrustManagers(), null);
      return context;
    } catch (IOException | GeneralSecurityException e) {
      throw new IllegalArgumentException(
          "invalid caFile " + caFile + ": expected PEM certificates: " + e, e);
    }
  }

  /**
   * Reports whether a request failed before a connection existed, so that no server has seen it.
   */
  static boolean refused(Throwable failure) {
    return failure instanceof ConnectException || failure instanceof UnknownHostException;
  }

  /** Describes a failure, and adds the remedy where the JDK's message has none. */
  static String describe(Throwable failure) {
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof UnresolvedAddressException || cause instanceof UnknownHostException) {
        return "unknown host";
      }
    }
    String message = Events.describe(failure);
    if (refused(failure) && message.matches("ConnectException|Connection refused")) {
      return "connection refused";
    } else if (message.contains("plaintext connection")
        || message.contains("unrecognized SSL message")) {
      return "the server does not use TLS; check the port, or write http://";
    } else if (message.contains("PKIX path")) {
      return "the server's certificate is not trusted; pass its CA in the option caFile ("
          + message
          + ")";
    }
    return message.startsWith("chunked transfer encoding") ? "the connection was lost" : message;
  }

  Wire.Message call(String method, Wire.Writer request) throws IOException, InterruptedException {
    try (Exchange exchange = post(method, request.toBytes(), false)) {
      return exchange.readResponse(Clock.now() + CALL_TIMEOUT_MS);
    }
  }

  Exchange follow(Wire.Writer request) {
    byte[] message = request.toBytes();
    byte[] envelope =
        ByteBuffer.allocate(5 + message.length)
            .put((byte) 0)
            .putInt(message.length)
            .put(message)
            .array();
    return post("SyncService/Follow", envelope, true);
  }

  private Exchange post(String method, byte[] body, boolean isStream) {
    String contentType = isStream ? "application/connect+proto" : "application/proto";
    HttpRequest.Builder request =
        HttpRequest.newBuilder()
            .header("Content-Type", contentType)
            .header("Connect-Protocol-Version", "1")
            .POST(HttpRequest.BodyPublishers.ofByteArray(body));
    if (!options.token.isEmpty()) {
      request.header("Authorization", "Bearer " + options.token);
    }
    if (!options.tenant.isEmpty()) {
      request.header("X-Tenant-Id", options.tenant);
    }
    if (!options.environment.isEmpty()) {
      request.header("X-Hoist-Environment", options.environment);
    }
    String path = "/hoist.v1." + method;
    return new Exchange(
        http.executor,
        handler -> {
          HttpRequest built = request.uri(resolve(path)).build();
          // A proxy resolves the name itself.
          InetAddress[] ips =
              proxyLogin.proxyFor(built.uri()) == null
                  ? InetAddress.getAllByName(direct.host)
                  : new InetAddress[0];
          if (ips.length > 1) {
            direct.send(ips, new DirectClient.Post(path, built.headers(), body, isStream), handler);
          } else {
            proxyLogin.send(isStream ? http.streams : http.calls, built, handler);
          }
        },
        contentType);
  }

  /**
   * Returns the URL of a path. HttpClient rejects a host name with an underscore, so such a name is
   * replaced with its current IP address.
   */
  private URI resolve(String path) throws UnknownHostException {
    URI url = URI.create(address + path);
    if (url.getHost() != null) {
      return url;
    }
    String ip = InetAddress.getByName(direct.host).getHostAddress();
    return URI.create(
        "http://"
            + (ip.contains(":") ? "[" + ip + "]" : ip)
            + url.getRawAuthority().substring(direct.host.length())
            + url.getRawPath());
  }
}
