package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Flow;
import java.util.concurrent.Semaphore;

/**
 * Speaks HTTP/1.1 on one connection. One thread at a time may use it, and an interrupt of that
 * thread ends its request.
 */
final class DirectConnection {
  private static final int MAX_LINE_BYTES = 16 << 10;
  private static final int MAX_HEADERS = 256;
  private static final long UNTIL_CLOSED = Long.MAX_VALUE;

  private record Head(int statusCode, HttpHeaders headers, boolean keepsAlive)
      implements HttpResponse.ResponseInfo {
    @Override
    public HttpClient.Version version() {
      return HttpClient.Version.HTTP_1_1;
    }
  }

  private final SocketChannel channel;
  private final Socket socket;
  private final InputStream in;
  private final byte[] buffer = new byte[16 << 10];

  /** The socket is that of the channel, or TLS on top of it. */
  DirectConnection(SocketChannel channel, Socket socket) throws IOException {
    this.channel = channel;
    this.socket = socket;
    in = new BufferedInputStream(socket.getInputStream());
  }

  /**
   * Sends an encoded request, and passes the response to the handler. Reports whether the
   * connection can carry another request.
   */
  boolean send(byte[] request, HttpResponse.BodyHandler<Void> handler)
      throws IOException, InterruptedException {
    socket.getOutputStream().write(request);
    Head head = readHead();
    while (head.statusCode < 200) {
      head = readHead();
    }
    Body body = new Body(handler.apply(head));
    boolean isDelimited = true;
    if (head.headers.firstValue("transfer-encoding").orElse("").equalsIgnoreCase("chunked")) {
      readChunks(body);
    } else {
      String length = head.headers.firstValue("content-length").orElse(null);
      isDelimited = length != null;
      body.copy(isDelimited ? parseLength(length, 10) : UNTIL_CLOSED);
    }
    body.subscriber.onComplete();
    return isDelimited && head.keepsAlive;
  }

  /** Reports whether the server has neither closed an idle connection nor sent anything on it. */
  boolean isUsable() {
    try {
      channel.configureBlocking(false);
      boolean isQuiet = channel.read(ByteBuffer.allocate(1)) == 0;
      channel.configureBlocking(true);
      return isQuiet;
    } catch (IOException reset) {
      return false;
    }
  }

  /** Omits the close_notify of TLS, which could block. */
  void close() {
    try {
      channel.close();
    } catch (IOException e) {
      // The channel counts as closed anyway, and no request depends on it anymore.
    }
  }

  private Head readHead() throws IOException {
    String status = readLine();
    if (!status.matches("HTTP/1\\.[01] \\d{3}( .*)?")) {
      throw invalidResponse();
    }
    HttpHeaders headers = readHeaders();
    boolean closes =
        status.startsWith("HTTP/1.0")
            || headers.firstValue("connection").orElse("").matches("(?i).*close.*");
    return new Head(Integer.parseInt(status.substring(9, 12)), headers, !closes);
  }

  private HttpHeaders readHeaders() throws IOException {
    Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    int count = 0;
    for (String line = readLine(); !line.isEmpty(); line = readLine()) {
      String[] field = line.split(":", 2);
      if (field.length < 2 || field[0].isBlank() || ++count > MAX_HEADERS) {
        throw invalidResponse();
      }
      headers.computeIfAbsent(field[0].trim(), name -> new ArrayList<>()).add(field[1].trim());
    }
    return HttpHeaders.of(headers, (name, value) -> true);
  }

  private void readChunks(Body body) throws IOException, InterruptedException {
    while (true) {
      long size = parseLength(readLine().split(";", 2)[0], 16);
      if (size == 0) {
        readHeaders(); // trailers
        return;
      }
      body.copy(size);
      if (!readLine().isEmpty()) {
        throw invalidResponse();
      }
    }
  }

  private String readLine() throws IOException {
    ByteArrayOutputStream line = new ByteArrayOutputStream();
    for (int next = in.read(); next != '\n'; next = in.read()) {
      if (next < 0) {
        throw connectionLost();
      } else if (line.size() == MAX_LINE_BYTES) {
        throw invalidResponse();
      }
      line.write(next);
    }
    return line.toString(ISO_8859_1).stripTrailing();
  }

  private static long parseLength(String digits, int radix) throws IOException {
    if (!digits.matches(radix == 16 ? "\\p{XDigit}{1,15}" : "\\d{1,18}")) {
      throw invalidResponse();
    }
    return Long.parseLong(digits, radix);
  }

  private static IOException invalidResponse() {
    return new IOException("the response is not valid HTTP/1.1; check addr");
  }

  private static IOException connectionLost() {
    return new EOFException("the connection was lost");
  }

  /** Passes a body to its subscriber, no faster than that requests it. */
  private final class Body implements Flow.Subscription {
    final HttpResponse.BodySubscriber<Void> subscriber;
    private final Semaphore demand = new Semaphore(0);

    Body(HttpResponse.BodySubscriber<Void> subscriber) {
      this.subscriber = subscriber;
      subscriber.onSubscribe(this);
    }

    @Override
    public void request(long count) {
      demand.release((int) Math.min(count, 1 << 20));
    }

    @Override
    public void cancel() {
      // Exchange also interrupts the thread, which ends the request.
    }

    void copy(long length) throws IOException, InterruptedException {
      for (long left = length; left > 0; ) {
        demand.acquire();
        int count = in.read(buffer, 0, (int) Math.min(left, buffer.length));
        if (count < 0 && length == UNTIL_CLOSED) {
          return;
        } else if (count < 0) {
          throw connectionLost();
        }
        subscriber.onNext(List.of(ByteBuffer.wrap(Arrays.copyOf(buffer, count))));
        left -= count;
      }
    }
  }
}
