package com.github.hoistflags;

import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Json;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Set;

/** An error response from a server or proxy. */
final class ServerError extends IOException {
  private static final long serialVersionUID = 1;
  private static final Set<String> PERMANENT =
      Set.of(
          "unimplemented",
          "internal",
          "permission_denied",
          "invalid_argument",
          "unauthenticated",
          "not_found");

  /** The Connect error code. */
  final String code;

  ServerError(String code, String message) {
    super(code + ": " + message);
    this.code = code;
  }

  /**
   * Parses an error response or an end-of-stream message. Returns {@code otherwise} if it holds no
   * Connect error.
   */
  static IOException parse(byte[] body, IOException otherwise) {
    try {
      Fields json = Fields.of("an error", Json.parse(new String(body, StandardCharsets.UTF_8)));
      Fields error = json.has("error") ? json.object("error") : json;
      return error.has("code") && error.has("message")
          ? new ServerError(error.text("code"), error.text("message"))
          : otherwise;
    } catch (IllegalArgumentException notConnect) {
      return otherwise;
    }
  }

  /**
   * Returns the code of an error that a retry would repeat, or an empty string for any other
   * failure.
   */
  static String permanentCode(Throwable failure) {
    return failure instanceof ServerError error && PERMANENT.contains(error.code) ? error.code : "";
  }

  /**
   * Reports whether a failed report needs a warning. Outages and invalid tokens also break the
   * stream, and are logged there.
   */
  static boolean rejectsReport(Throwable failure) {
    String code = permanentCode(failure);
    return !code.isEmpty() && !code.equals("unauthenticated");
  }
}
