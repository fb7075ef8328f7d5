package com.github.hoistflags;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.AsyncEvent;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletRequestWrapper;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.ServletResponseWrapper;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Derives the result of a {@link Request} from the events of a servlet container. */
final class ServletObserver implements AsyncListener {
  /** The exceptions with which Tomcat, Jetty and Spring report that the caller has gone. */
  private static final Set<String> DISCONNECTS =
      Set.of("ClientAbortException", "EofException", "AsyncRequestNotUsableException");

  private static final int MAX_CAUSES = 20;

  /**
   * Tomcat omits onComplete if it notices a disconnect just as the first dispatch ends. The delay
   * lets the task whose write has failed return first, so that its evaluations count.
   */
  private static final Executor AFTER_COMPLETION_IS_DUE =
      CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS, Runnable::run);

  /** The attribute that carries an observer to its asynchronous dispatches. */
  static final String ATTRIBUTE = Request.class.getName();

  private static final String SPRING_ROUTE =
      "org.springframework.web.servlet.HandlerMapping.bestMatchingPattern";

  final Request request;

  private final HttpServletResponse response;
  private volatile boolean responded;
  private volatile boolean disconnected;
  private volatile boolean threw;

  ServletObserver(Request request, HttpServletResponse response) {
    this.request = request;
    this.response = response;
  }

  /**
   * Returns a request that registers this listener when it becomes asynchronous. After the chain
   * returns, that can be too late.
   */
  HttpServletRequest wrap(HttpServletRequest original) {
    return new HttpServletRequestWrapper(original) {
      @Override
      public void setAttribute(String name, Object value) {
        super.setAttribute(name, value);
        // "/**" matches every path without a controller, and later dispatches have other routes.
        if (SPRING_ROUTE.equals(name)
            && value instanceof String route
            && !route.equals("/**")
            && getDispatcherType() == DispatcherType.REQUEST) {
          request.setRoute(route);
        }
      }

      /** Uses the container's request and response, as specified, but observes the response. */
      @Override
      public AsyncContext startAsync() {
        ServletRequest in = original;
        while (in instanceof ServletRequestWrapper wrapper) {
          in = wrapper.getRequest();
        }
        ServletResponse out = response;
        while (out instanceof ServletResponseWrapper wrapper) {
          out = wrapper.getResponse();
        }
        return startAsync(
            in, new ObservedResponse((HttpServletResponse) out, ServletObserver.this));
      }

      @Override
      public AsyncContext startAsync(ServletRequest in, ServletResponse out) {
        AsyncContext context = super.startAsync(in, out);
        if (!request.async) {
          request.async = true;
          setAttribute(ATTRIBUTE, ServletObserver.this);
          context.addListener(ServletObserver.this);
        }
        return context;
      }
    };
  }

  /** Must follow each call that can commit the response. */
  void recordOutput() {
    if (!responded && response.isCommitted()) {
      recordStatus();
    }
  }

  void recordDisconnect() {
    boolean first = !disconnected;
    disconnected = true;
    if (first && request.async) {
      AFTER_COMPLETION_IS_DUE.execute(this::end);
    }
  }

  void recordException(Throwable thrown) {
    if (Stream.iterate(thrown, Objects::nonNull, Throwable::getCause)
        .limit(MAX_CAUSES)
        .anyMatch(cause -> DISCONNECTS.contains(cause.getClass().getSimpleName()))) {
      recordDisconnect();
    } else if (!disconnected) {
      threw = true;
      request.fail();
    }
  }

  void endUnlessAsync() {
    if (!request.async) {
      end();
    }
  }

  @Override
  public void onComplete(AsyncEvent event) {
    end();
  }

  @Override
  public void onError(AsyncEvent event) {
    if (responded && event.getThrowable() instanceof IOException) {
      recordDisconnect(); // A stream has lost its connection.
    } else {
      recordException(event.getThrowable());
    }
  }

  @Override
  public void onTimeout(AsyncEvent event) {
    // The status decides, because a long poll or a stream normally ends with a timeout.
  }

  @Override
  public void onStartAsync(AsyncEvent event) {
    event.getAsyncContext().addListener(this); // Each cycle starts without listeners.
  }

  private void end() {
    if (!responded) {
      recordStatus();
    }
    request.end();
  }

  private void recordStatus() {
    responded = true;
    if (disconnected) {
      request.abandon();
      return;
    }
    int status = response.getStatus();
    // The container sets the status for an exception only after the filter has returned.
    request.respond(threw && status < 500 ? 0 : status);
    if (status / 100 == 5) {
      request.fail();
    }
  }
}
