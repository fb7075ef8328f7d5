package com.github.hoistflags.internal;

import com.github.hoistflags.internal.Value.Kind;
import java.nio.ByteBuffer;
import java.security.DigestException;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The hashes of other flag systems, which let an imported flag keep every user's variant. Unless
 * stated otherwise, strings hold UTF-8 with one byte in each character.
 */
final class Profile {
  /**
   * The key's placeholder in a salt. The last one is replaced; without one, the key follows the
   * salt.
   */
  private static final String KEY_MARK = "{key}";

  private static final Pattern WITH_BUCKETS =
      Pattern.compile("(unleash-variants|goff)/([1-9]\\d{0,9})");
  private static final int FNV_START = 0x811c9dc5;
  private static final int FNV_PRIME = 0x01000193;
  private static final ThreadLocal<Digest> MD5 = ThreadLocal.withInitial(() -> new Digest("MD5"));
  private static final ThreadLocal<Digest> SHA1 =
      ThreadLocal.withInitial(() -> new Digest("SHA-1"));

  private final String salt;
  private final boolean marked;
  private final String prefix;
  private final String suffix;

  // GrowthBook hashes UTF-16 code units.
  private final String widePrefix;
  private final String wideSuffix;

  Profile(String salt) {
    int at = salt.lastIndexOf(KEY_MARK);
    this.salt = Text.utf8(salt);
    marked = at >= 0;
    widePrefix = marked ? salt.substring(0, at) : salt;
    wideSuffix = marked ? salt.substring(at + KEY_MARK.length()) : "";
    prefix = Text.utf8(widePrefix);
    suffix = Text.utf8(wideSuffix);
  }

  Bucketing compile(String hash) {
    Matcher parts = WITH_BUCKETS.matcher(hash);
    boolean counted = parts.matches();
    int buckets = counted ? Integer.parseInt(parts.group(2)) : 0;
    Predicate<Value> notEmpty = v -> v.isScalar() && !v.utf8().isEmpty();
    Predicate<Value> truthy =
        v -> v.isScalar() && (v.kind == Kind.STRING ? !v.text.isEmpty() : v.number != 0);
    return switch (counted ? parts.group(1) : hash) {
      case "rox-md5" ->
          of(
              v -> v.key() != null,
              0,
              v ->
                  Integer.toUnsignedLong(
                      Integer.reverseBytes(
                          MD5.get().add(salt).add(".").add(v.utf8()).finish().getInt(0))));
      case "launchdarkly" ->
          of(
              v -> v.kind == Kind.STRING || v.isSafeInteger(),
              0,
              v ->
                  Integer.toUnsignedLong(
                      SHA1.get().add(prefix).add(v.utf8()).add(suffix).finish().getInt(0)));
      case "unleash" -> of(notEmpty, 100, v -> murmur(0, v.utf8()));
      case "unleash-variants" ->
          of(notEmpty, counted ? buckets : 1000, v -> murmur(86028157, v.utf8()));
      case "flagd-v1" ->
          of(
              notEmpty,
              0,
              v -> Math.min(2 * Math.abs((long) (int) murmur(0, v.utf8())), 0xffffffffL));
      case "flagd-v2" -> of(notEmpty, 0, v -> murmur(0, v.utf8()));
      case "flagd-v3" -> of(notEmpty, 0, v -> murmurOfCbor(v.utf8()));
      case "growthbook-v1" -> of(truthy, 1000, v -> fnv(widePrefix, v.asString().text, wideSuffix));
      case "growthbook-v2" ->
          of(truthy, 10_000, v -> fnvOfDigits(fnv(widePrefix, v.asString().text, wideSuffix)));
      case "flagsmith" ->
          of(
              Value::isScalar,
              9998,
              v -> flagsmith(v == Value.TRUE ? "True" : v == Value.FALSE ? "False" : v.utf8()));
      case "goff" ->
          of(
              v -> v.kind == Kind.STRING && !v.text.isEmpty(),
              counted ? buckets : 100_000,
              v -> fnv(prefix, v.utf8(), suffix));
      default -> throw new IllegalArgumentException("unknown hash " + Text.quote(hash));
    };
  }

  /**
   * With 0 buckets, the hash is the position. Otherwise a bucket maps to the middle of its part of
   * the hash space.
   */
  private static Bucketing of(Predicate<Value> isKey, int buckets, ToLongFunction<Value> hash) {
    return value -> {
      if (!isKey.test(value)) {
        return Bucketing.NO_KEY;
      }
      long sum = hash.applyAsLong(value);
      return buckets == 0 ? sum : ((2 * (sum % buckets) + 1) << 31) / buckets;
    };
  }

  private long murmur(int seed, String key) {
    return Murmur.sum(addSalted(Murmur.start(seed), key), saltedLength(key));
  }

  private long addSalted(long state, String key) {
    return Murmur.add(Murmur.add(Murmur.add(state, prefix), key), suffix);
  }

  private int saltedLength(String key) {
    return prefix.length() + key.length() + suffix.length();
  }

  /** Hashes CBOR (RFC 8949): the salted key, or without a placeholder the array of salt and key. */
  private long murmurOfCbor(String key) {
    int length = saltedLength(key);
    if (marked) {
      return Murmur.sum(
          addSalted(addCborHead(Murmur.start(0), length), key),
          1 + cborLengthBytes(length) + length);
    }
    long state = Murmur.add(addCborHead(Murmur.add(Murmur.start(0), 0x82, 8), salt.length()), salt);
    state = Murmur.add(addCborHead(state, key.length()), key);
    return Murmur.sum(
        state, 3 + cborLengthBytes(salt.length()) + cborLengthBytes(key.length()) + length);
  }

  private static int cborLengthBytes(int length) {
    return length < 24 ? 0 : length < 0x100 ? 1 : length < 0x10000 ? 2 : 4;
  }

  private static long addCborHead(long state, int length) {
    int bytes = cborLengthBytes(length);
    state = Murmur.add(state, bytes == 0 ? 0x60 + length : 0x78 + bytes / 2, 8);
    for (int i = bytes - 1; i >= 0; i--) {
      state = Murmur.add(state, length >>> 8 * i & 0xff, 8);
    }
    return state;
  }

  private static long fnv(String before, String key, String after) {
    return Integer.toUnsignedLong(fnv(fnv(fnv(FNV_START, before), key), after));
  }

  private static int fnv(int hash, String text) {
    for (int i = 0; i < text.length(); i++) {
      hash = (hash ^ text.charAt(i)) * FNV_PRIME;
    }
    return hash;
  }

  private static long fnvOfDigits(long number) {
    int hash = FNV_START;
    for (long power = 1_000_000_000; power > 0; power /= 10) {
      if (number >= power || power == 1) {
        hash = (hash ^ ('0' + (int) (number / power % 10))) * FNV_PRIME;
      }
    }
    return Integer.toUnsignedLong(hash);
  }

  /**
   * MD5 modulo 9999. The last bucket would be 100 %, so a key that lands there is hashed again with
   * the input repeated.
   */
  private long flagsmith(String key) {
    for (int repeats = 1; ; repeats++) {
      Digest digest = MD5.get();
      for (int i = 0; i < repeats; i++) {
        digest.add(i == 0 ? "" : ",").add(prefix).add(key).add(suffix);
      }
      ByteBuffer sum = digest.finish();
      int bucket = 0;
      for (int i = 0; i < 16; i++) {
        bucket = (bucket * 256 + (sum.get(i) & 0xff)) % 9999;
      }
      if (bucket != 9998) {
        return bucket;
      }
    }
  }

  /** A message digest with a reusable output buffer. */
  private static final class Digest {
    private final MessageDigest digest;
    private final ByteBuffer sum = ByteBuffer.allocate(20);

    Digest(String algorithm) {
      try {
        digest = MessageDigest.getInstance(algorithm);
      } catch (NoSuchAlgorithmException e) {
        throw new IllegalStateException(e);
      }
    }

    Digest add(String bytes) {
      for (int i = 0; i < bytes.length(); i++) {
        digest.update((byte) bytes.charAt(i));
      }
      return this;
    }

    ByteBuffer finish() {
      try {
        digest.digest(sum.array(), 0, sum.capacity());
      } catch (DigestException e) {
        throw new IllegalStateException(e);
      }
      return sum;
    }
  }
}
