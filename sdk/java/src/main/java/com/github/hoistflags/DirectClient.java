package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpHeaders;
import java.net.http.HttpResponse;
import java.nio.channels.SocketChannel;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * Sends requests to one address whose host name has several IP addresses. HttpClient connects only
 * to the first of them, and cannot send the name as Host to another. It is safe for concurrent use.
 */
final class DirectClient {
  /** The host name, or an IP address. */
  final String host;

  private final URI base;
  private final int port;
  private final boolean usesTls;
  private final SSLContext sslContext;

  // Calls take their own turns, so that they cannot make streams skip a server.
  private final Dialer streamDialer = new Dialer();
  private final Dialer callDialer = new Dialer();

  /** The connection of the last call; null if there is none. */
  private final AtomicReference<DirectConnection> idle = new AtomicReference<>();

  private volatile boolean closed;

  DirectClient(String address, SSLContext sslContext) {
    this.sslContext = sslContext;
    base = URI.create(URI.create(address).toASCIIString());
    usesTls = base.getScheme().equalsIgnoreCase("https");
    // URI.getHost is null for a name with an underscore.
    host = base.getRawAuthority().replaceFirst(":\\d*$", "");
    String suffix = base.getRawAuthority().substring(host.length());
    port = suffix.length() > 1 ? Integer.parseInt(suffix.substring(1)) : usesTls ? 443 : 80;
  }

  /** A POST to a path below the address. A stream gets a connection of its own. */
  record Post(String path, HttpHeaders headers, byte[] body, boolean isStream) {}

  /** Sends a request, and returns when the handler has received the whole response. */
  void send(InetAddress[] ips, Post post, HttpResponse.BodyHandler<Void> handler)
      throws IOException, InterruptedException {
    DirectConnection connection = post.isStream ? null : takeIdle();
    if (connection == null) {
      connection = open((post.isStream ? streamDialer : callDialer).connect(ips, port));
    }
    try {
      if (connection.send(encode(post), handler) && !post.isStream) {
        connection = idle.getAndSet(connection);
      }
    } finally {
      if (connection != null) {
        connection.close();
      }
      if (closed) {
        closeIdle();
      }
    }
  }

  void closeIdle() {
    DirectConnection connection = idle.getAndSet(null);
    if (connection != null) {
      connection.close();
    }
  }

  /** Closes the idle connection, and keeps none from now on. */
  void close() {
    closed = true;
    closeIdle();
  }

  private DirectConnection takeIdle() {
    DirectConnection connection = idle.getAndSet(null);
    if (connection == null || connection.isUsable()) {
      return connection;
    }
    connection.close();
    return null;
  }

  private DirectConnection open(SocketChannel channel) throws IOException {
    try {
      return new DirectConnection(channel, usesTls ? secure(channel.socket()) : channel.socket());
    } catch (IOException | RuntimeException | Error e) {
      channel.close();
      throw e;
    }
  }

  /** The handshake sends the host name, and checks the certificate against it. */
  private Socket secure(Socket plain) throws IOException {
    SSLSocket socket =
        (SSLSocket) sslContext.getSocketFactory().createSocket(plain, host, port, true);
    SSLParameters parameters = socket.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    socket.setSSLParameters(parameters);
    return socket;
  }

  private byte[] encode(Post post) {
    StringBuilder head =
        new StringBuilder("POST " + base.getRawPath() + post.path + " HTTP/1.1\r\n");
    head.append("Host: " + base.getRawAuthority() + "\r\n");
    head.append("User-Agent: hoistflags-java\r\n"); // Some firewalls require one.
    head.append("Content-Length: " + post.body.length + "\r\n");
    post.headers.map().forEach((name, values) -> head.append(name + ": " + values.get(0) + "\r\n"));
    ByteArrayOutputStream request = new ByteArrayOutputStream();
    request.writeBytes(head.append("\r\n").toString().getBytes(ISO_8859_1));
    request.writeBytes(post.body);
    return request.toByteArray();
  }
}
