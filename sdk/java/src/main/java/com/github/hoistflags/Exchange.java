package com.github.hoistflags;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * One HTTP request whose response is read with deadlines. Only {@link #abort} and {@link #close}
 * may be called from another thread.
 */
final class Exchange implements AutoCloseable {
  /** Servers keep frames below about 1 MiB. */
  private static final int MAX_MESSAGE_BYTES = 16 << 20;

  private static final int END_OF_STREAM = 2;
  private static final Object END = new Object();

  /** Connect's codes for responses without a Connect error, such as those of a proxy. */
  private static final Map<Integer, String> CODES =
      Map.of(
          400, "internal", 401, "unauthenticated", 403, "permission_denied", 404, "unimplemented");

  /** Holds the response's head, then arrays of bytes, then END; or a Throwable at any point. */
  private final BlockingQueue<Object> arrivals = new LinkedBlockingQueue<>();

  private final CompletableFuture<Flow.Subscription> subscription = new CompletableFuture<>();
  private final FutureTask<Void> sending;
  private final String contentType;
  private boolean headChecked;
  private ByteBuffer chunk = ByteBuffer.allocate(0);
  private volatile boolean ended;

  /** The deadline passed. */
  static final class Timeout extends IOException {
    private static final long serialVersionUID = 1;

    Timeout() {
      super("no response in time");
    }
  }

  /** Sends a request, and returns when the handler has received the whole response. */
  interface Sender {
    void send(HttpResponse.BodyHandler<Void> handler) throws IOException, InterruptedException;
  }

  /**
   * Starts the request. It blocks a thread of the executor, because HttpClient.sendAsync would
   * deliver its result on the JVM's common pool, which the application may keep busy.
   */
  Exchange(Executor executor, Sender sender, String contentType) {
    this.contentType = contentType;
    sending = new FutureTask<>(() -> send(sender), null);
    try {
      executor.execute(sending);
    } catch (RejectedExecutionException closed) {
      abort();
    }
  }

  /** Returns the response of a unary call. */
  Wire.Message readResponse(double deadline) throws IOException, InterruptedException {
    checkHead(deadline);
    return decode(read(MAX_MESSAGE_BYTES, deadline));
  }

  /** Returns the next message of a stream. The end of the stream is an exception. */
  Wire.Message readMessage(double deadline) throws IOException, InterruptedException {
    checkHead(deadline);
    ByteBuffer head = ByteBuffer.wrap(readExactly(5, deadline));
    int flags = head.get();
    int length = head.getInt();
    if ((flags & ~END_OF_STREAM) != 0 || length < 0 || length > MAX_MESSAGE_BYTES) {
      throw new IOException("the response is not a hoist stream");
    }
    byte[] message = readExactly(length, deadline);
    if (flags == END_OF_STREAM) {
      throw ServerError.parse(message, new IOException("the server ended the stream"));
    }
    return decode(message);
  }

  /** Makes the reader fail once it has consumed what has already arrived. */
  void abort() {
    arrivals.add(new ClosedChannelException());
  }

  /** Closes the connection, unless the response is complete. */
  @Override
  public void close() {
    if (!ended) {
      subscription.thenAccept(Flow.Subscription::cancel);
      sending.cancel(true);
    }
  }

  private void send(Sender sender) {
    try {
      sender.send(
          head -> {
            if (head.statusCode() == ProxyLogin.CHALLENGE_STATUS) {
              return HttpResponse.BodySubscribers.discarding(); // The sender retries or throws.
            }
            arrivals.add(head);
            return new Receiver();
          });
      arrivals.add(END);
    } catch (IOException | InterruptedException | RuntimeException | Error e) {
      arrivals.add(e);
    }
  }

  private static Wire.Message decode(byte[] message) throws IOException {
    try {
      return new Wire.Message(message);
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private void checkHead(double deadline) throws IOException, InterruptedException {
    if (headChecked) {
      return;
    }
    headChecked = true;
    if (!(take(deadline) instanceof HttpResponse.ResponseInfo head)) {
      throw new IOException("the proxy did not open a tunnel");
    }
    String type = head.headers().firstValue("content-type").orElse("no content type");
    if (head.statusCode() != 200 || !type.startsWith(contentType)) {
      IOException foreign =
          new ServerError(
              CODES.getOrDefault(head.statusCode(), "unavailable"),
              "the response (HTTP "
                  + head.statusCode()
                  + ", "
                  + type
                  + ") is not from hoist; check addr and any proxy");
      throw type.contains("json") ? ServerError.parse(read(1 << 16, deadline), foreign) : foreign;
    }
  }

  private byte[] readExactly(int length, double deadline) throws IOException, InterruptedException {
    byte[] bytes = read(length, deadline);
    if (bytes.length < length) {
      throw new IOException("the stream ended unexpectedly");
    }
    return bytes;
  }

  /** Reads until the limit or the end of the response. */
  private byte[] read(int limit, double deadline) throws IOException, InterruptedException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    while (bytes.size() < limit && !ended) {
      if (chunk.hasRemaining()) {
        int count = Math.min(chunk.remaining(), limit - bytes.size());
        bytes.write(chunk.array(), chunk.position(), count);
        chunk.position(chunk.position() + count);
      } else if (take(deadline) instanceof byte[] next) {
        chunk = ByteBuffer.wrap(next);
        subscription.join().request(1);
      } else {
        ended = true;
      }
    }
    return bytes.toByteArray();
  }

  private Object take(double deadline) throws IOException, InterruptedException {
    Object next = arrivals.poll(Clock.nanos(deadline - Clock.now()), TimeUnit.NANOSECONDS);
    if (next == null) {
      throw new Timeout();
    }
    if (next instanceof Throwable failure) {
      throw failure instanceof IOException io ? io : new IOException(failure);
    }
    return next;
  }

  /**
   * Queues the body. Its end and its errors arrive through {@link #send}. The adapter
   * BodySubscribers.fromSubscriber would complete on the common pool, as it does on Java 25.
   */
  private final class Receiver implements HttpResponse.BodySubscriber<Void> {
    private final CompletableFuture<Void> finished = new CompletableFuture<>();

    @Override
    public CompletableFuture<Void> getBody() {
      return finished;
    }

    @Override
    public void onSubscribe(Flow.Subscription granted) {
      subscription.complete(granted);
      granted.request(16);
    }

    @Override
    public void onNext(List<ByteBuffer> buffers) {
      ByteBuffer joined =
          ByteBuffer.allocate(buffers.stream().mapToInt(ByteBuffer::remaining).sum());
      buffers.forEach(joined::put);
      arrivals.add(joined.array());
    }

    @Override
    public void onError(Throwable failure) {
      finished.completeExceptionally(failure);
    }

    @Override
    public void onComplete() {
      finished.complete(null);
    }
  }
}
