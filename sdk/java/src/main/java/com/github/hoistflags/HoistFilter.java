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
 * A servlet filter that counts failed and slow requests by variant, so that a rollout can compare
 * its candidate with the stable variant. In Spring Boot, declare it as a bean. Elsewhere, register
 * it first, with support for asynchronous requests.
 *
 * <p>A request has failed if its status is 5xx, if an exception ends it, or after {@link
 * HoistClient#failRequest}. Its time runs until the response is committed. While no rollout needs
 * the counts, the filter only calls the chain.
 */
@Priority(-200) // Before Spring Security, which turns exceptions into 401 and 403.
public final class HoistFilter implements Filter {
  private final HoistClient client;

  /** Creates a filter for a client. With OpenFeature, pass the provider's client. */
  public HoistFilter(HoistClient client) {
    this.client = client;
    client.announceRequestCounting();
  }

  @Override
  public void doFilter(ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    if (!client.needsRequestCounts() || Request.current() != null) {
      chain.doFilter(request, response);
    } else if (request.getDispatcherType() == DispatcherType.ASYNC
        && request.getAttribute(ServletObserver.ATTRIBUTE) instanceof Request running) {
      continueIn(running, request, response, chain);
    } else if (request.getDispatcherType() == DispatcherType.REQUEST
        && request instanceof HttpServletRequest httpRequest
        && response instanceof HttpServletResponse httpResponse) {
      serveCounted(httpRequest, httpResponse, chain);
    } else {
      chain.doFilter(request, response);
    }
  }

  private static void serveCounted(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    ServletObserver observer = new ServletObserver(response);
    try {
      continueIn(
          observer.request,
          observer.wrap(request),
          new ObservedResponse(response, observer),
          chain);
    } catch (Throwable e) {
      observer.recordException(e);
      throw e;
    } finally {
      observer.endUnlessAsync();
    }
  }

  private static void continueIn(
      Request running, ServletRequest request, ServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    Request outer = Request.swap(running);
    try {
      chain.doFilter(request, response);
    } finally {
      Request.swap(outer);
    }
  }
}
