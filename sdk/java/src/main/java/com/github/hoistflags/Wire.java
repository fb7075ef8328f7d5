package com.github.hoistflags;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The protobuf wire format. It replaces protobuf-java, which is larger than this SDK and uses
 * sun.misc.Unsafe.
 */
final class Wire {
  private static final int VARINT = 0;
  private static final int FIXED64 = 1;
  private static final int BYTES = 2;
  private static final int FIXED32 = 5;

  private Wire() {}

  /** A decoded message. An absent field has its zero value, and unknown fields are ignored. */
  static final class Message {
    private final Map<Integer, Long> numbers = new HashMap<>();
    private final Map<Integer, List<byte[]>> blobs = new HashMap<>();

    /** Throws IllegalArgumentException if the data is malformed. */
    Message(byte[] data) {
      ByteBuffer in = ByteBuffer.wrap(data);
      while (in.hasRemaining()) {
        long tag = readVarint(in);
        int field = (int) (tag >>> 3);
        switch ((int) tag & 7) {
          case VARINT -> numbers.put(field, readVarint(in));
          case BYTES ->
              blobs
                  .computeIfAbsent(field, absent -> new ArrayList<>())
                  .add(readBytes(in, readVarint(in)));
          case FIXED64 -> readBytes(in, 8);
          case FIXED32 -> readBytes(in, 4);
          default -> throw malformed();
        }
      }
    }

    boolean hasMessage(int field) {
      return blobs.containsKey(field);
    }

    long number(int field) {
      return numbers.getOrDefault(field, 0L);
    }

    boolean bool(int field) {
      return number(field) != 0;
    }

    byte[] bytes(int field) {
      List<byte[]> all = blobs.get(field);
      return all == null ? new byte[0] : all.get(all.size() - 1);
    }

    String text(int field) {
      return new String(bytes(field), StandardCharsets.UTF_8);
    }

    List<String> texts(int field) {
      return repeated(field).map(bytes -> new String(bytes, StandardCharsets.UTF_8)).toList();
    }

    Message message(int field) {
      return new Message(bytes(field));
    }

    <T> List<T> messages(int field, Function<Message, T> decode) {
      return repeated(field).map(Message::new).map(decode).toList();
    }

    private Stream<byte[]> repeated(int field) {
      return blobs.getOrDefault(field, List.of()).stream();
    }

    private static long readVarint(ByteBuffer in) {
      long value = 0;
      for (int shift = 0; shift < 64 && in.hasRemaining(); shift += 7) {
        byte next = in.get();
        value |= (long) (next & 0x7f) << shift;
        if (next >= 0) {
          return value;
        }
      }
      throw malformed();
    }

    private static byte[] readBytes(ByteBuffer in, long length) {
      if (length < 0 || length > in.remaining()) {
        throw malformed();
      }
      byte[] bytes = new byte[(int) length];
      in.get(bytes);
      return bytes;
    }

    private static IllegalArgumentException malformed() {
      return new IllegalArgumentException("the response is not a hoist message");
    }
  }

  /** Encodes a message. A null message is omitted. */
  static final class Writer {
    private final ByteArrayOutputStream out = new ByteArrayOutputStream();

    Writer number(int field, long value) {
      if (value != 0) {
        writeVarint(field << 3 | VARINT);
        writeVarint(value);
      }
      return this;
    }

    Writer bool(int field, boolean value) {
      return number(field, value ? 1 : 0);
    }

    Writer real(int field, double value) {
      writeVarint(field << 3 | FIXED64);
      out.writeBytes(
          ByteBuffer.allocate(8).order(ByteOrder.LITTLE_ENDIAN).putDouble(value).array());
      return this;
    }

    Writer text(int field, String value) {
      return bytes(field, value.getBytes(StandardCharsets.UTF_8));
    }

    Writer texts(int field, Collection<String> values) {
      values.forEach(value -> text(field, value));
      return this;
    }

    Writer map(int field, Map<String, String> entries) {
      entries.forEach((key, value) -> message(field, new Writer().text(1, key).text(2, value)));
      return this;
    }

    Writer timestamp(int field, Instant time) {
      return message(
          field, new Writer().number(1, time.getEpochSecond()).number(2, time.getNano()));
    }

    Writer message(int field, Writer message) {
      return message == null ? this : bytes(field, message.toBytes());
    }

    Writer copy() {
      Writer copy = new Writer();
      copy.out.writeBytes(toBytes());
      return copy;
    }

    byte[] toBytes() {
      return out.toByteArray();
    }

    private Writer bytes(int field, byte[] value) {
      writeVarint(field << 3 | BYTES);
      writeVarint(value.length);
      out.writeBytes(value);
      return this;
    }

    private void writeVarint(long value) {
      for (; (value & ~0x7fL) != 0; value >>>= 7) {
        out.write((int) value & 0x7f | 0x80);
      }
      out.write((int) value);
    }
  }
}
