package com.github.hoistflags;

import jakarta.annotation.Priority;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;

/**
 * A servlet filter that counts requests by variant, status and duration, so that a rollout can
 * compare its candidate with the stable variant. The Spring Boot starter registers it. Elsewhere,
 * register it first, with support for asynchronous requests.
 *
 * <p>A request has failed if its status is 5xx, if an exception ends it, or after {@link
 * HoistClient#failRequest}. Its time runs until the response is committed. While no rollout needs
 * the counts, the filter only calls the chain.
 */
@Priority(-200) // Before Spring Security, which turns exceptions into 401 and 403.
public final class HoistFilter implements Filter {
  /** Null if requests are not reported. */
  private final RequestCounter counter;

  /** Creates a filter for a client. With OpenFeature, pass the provider's client. */
  public HoistFilter(HoistClient client) {
    counter = client.announceRequestCounting();
  }

  @Override
  public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    if (counter == null) {
      chain.doFilter(request, response);
    } else if (counter.currentLabels().isEmpty()) {
      serveUnobserved(request, response, chain);
    } else if (RequestScope.current() != null) {
      RequestScope.current().request().addCounter(counter);
      chain.doFilter(request, response);
    } else if (request.getDispatcherType() == DispatcherType.ASYNC
        && request.getAttribute(ServletObserver.ATTRIBUTE) instanceof ServletObserver observer) {
      continueIn(observer, request, response, chain);
    } else if (request.getDispatcherType() == DispatcherType.REQUEST
        && request instanceof HttpServletRequest httpRequest
        && response instanceof HttpServletResponse httpResponse) {
      serveCounted(httpRequest, httpResponse, chain);
    } else {
      chain.doFilter(request, response);
    }
  }

  private void serveUnobserved(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    counter.activity.beginUnobserved();
    try {
      chain.doFilter(request, response);
    } finally {
      counter.activity.endUnobserved();
    }
  }

  private void serveCounted(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    ServletObserver observer =
        new ServletObserver(
            Request.beginHttp(counter, request.getMethod(), request.getRequestURI()), response);
    try {
      continueIn(observer, observer.wrap(request), new ObservedResponse(response, observer), chain);
    } finally {
      observer.endUnlessAsync();
    }
  }

  private static void continueIn(
      ServletObserver observer, ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    RequestScope outer = RequestScope.swap(observer.request);
    try {
      chain.doFilter(request, response);
    } catch (Throwable e) {
      observer.recordException(e);
      throw e;
    } finally {
      RequestScope.swap(outer);
    }
  }
}
