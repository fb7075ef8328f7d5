package com.github.hoistflags.internal;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses IP addresses. InetAddress accepts other forms than Go and may query DNS. An address is
 * encoded as a string of its family, 4 or 6, and its bits, so it is in a network if the network's
 * string is a prefix of it.
 */
final class Addresses {
  private static final String IPV4_IN_IPV6 = "6" + "0".repeat(80) + "1".repeat(16);
  private static final Pattern WITH_PORT =
      Pattern.compile("(?:\\[([^\\]]++)\\]|([\\d.]++)):(\\d++)");
  private static final Pattern OCTET = Pattern.compile("0|[1-9]\\d{0,2}");
  private static final Pattern GROUP = Pattern.compile("[0-9a-fA-F]{1,4}");

  private Addresses() {}

  /**
   * Parses an address without a zone, or returns null. An IPv4-mapped IPv6 address counts as IPv4.
   */
  static String parse(String text, boolean allowPort) {
    String address = parseIp(text);
    if (address == null && allowPort) {
      Matcher parts = WITH_PORT.matcher(text);
      if (parts.matches() && Double.parseDouble(parts.group(3)) <= 65535) {
        address = parts.group(1) != null ? parseIpv6(parts.group(1)) : parseIpv4(parts.group(2));
      }
    }
    return address != null && address.startsWith(IPV4_IN_IPV6)
        ? "4" + address.substring(IPV4_IN_IPV6.length())
        : address;
  }

  /** Parses a network such as 10.0.0.0/8 or a single address, or returns null. */
  static String parseNetwork(String text) {
    String[] parts = text.split("/", 2);
    String address = parseIp(parts[0]);
    if (address == null || parts.length == 1) {
      return address;
    }
    int bits = OCTET.matcher(parts[1]).matches() ? Integer.parseInt(parts[1]) : Integer.MAX_VALUE;
    return bits < address.length() ? address.substring(0, 1 + bits) : null;
  }

  private static String parseIp(String text) {
    return text.contains(":") ? parseIpv6(text) : parseIpv4(text);
  }

  private static String parseIpv4(String text) {
    String[] parts = text.split("\\.", 5);
    StringBuilder address = new StringBuilder("4");
    for (String part : parts) {
      if (!OCTET.matcher(part).matches() || Integer.parseInt(part) > 255) {
        return null;
      }
      address.append(bits(Integer.parseInt(part), 8));
    }
    return parts.length == 4 ? address.toString() : null;
  }

  private static String parseIpv6(String text) {
    int gap = text.indexOf("::");
    if (gap < 0) {
      String bits = parseGroups(text, true);
      return bits != null && bits.length() == 128 ? "6" + bits : null;
    }
    String before = parseGroups(text.substring(0, gap), false);
    String after = parseGroups(text.substring(gap + 2), true);
    int zeros = before == null || after == null ? 0 : 128 - before.length() - after.length();
    return zeros > 0 ? "6" + before + "0".repeat(zeros) + after : null;
  }

  /**
   * Returns the bits of colon-separated groups. An IPv4 address may replace the last two of an
   * address.
   */
  private static String parseGroups(String text, boolean atEnd) {
    String[] groups = text.isEmpty() ? new String[0] : text.split(":", 9);
    StringBuilder bits = new StringBuilder();
    for (int i = 0; i < groups.length; i++) {
      String ipv4 = atEnd && i == groups.length - 1 ? parseIpv4(groups[i]) : null;
      if (ipv4 != null) {
        bits.append(ipv4, 1, ipv4.length());
      } else if (GROUP.matcher(groups[i]).matches()) {
        bits.append(bits(Integer.parseInt(groups[i], 16), 16));
      } else {
        return null;
      }
    }
    return bits.toString();
  }

  private static String bits(int value, int width) {
    return Integer.toBinaryString(value | 1 << width).substring(1);
  }
}
