package com.github.hoistflags;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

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
    /** The value is a number, or the length of the bytes at the offset. */
    private record Field(int id, int type, long value, int offset) {}

    private static final Field ABSENT = new Field(0, VARINT, 0, 0);

    private final byte[] data;
    private final List<Field> fields = new ArrayList<>();

    /** Throws IllegalArgumentException if the data is malformed. */
    Message(byte[] data) {
      this(data, 0, data.length);
    }

    private Message(byte[] data, int offset, int length) {
      this.data = data;
      ByteBuffer in = ByteBuffer.wrap(data, offset, length);
      while (in.hasRemaining()) {
        long tag = readVarint(in);
        int id = (int) (tag >>> 3);
        switch ((int) tag & 7) {
          case VARINT -> fields.add(new Field(id, VARINT, readVarint(in), 0));
          case BYTES -> {
            long size = readVarint(in);
            fields.add(new Field(id, BYTES, size, skip(in, size)));
          }
          case FIXED64 -> skip(in, 8);
          case FIXED32 -> skip(in, 4);
          default -> throw malformed();
        }
      }
    }

    boolean hasMessage(int field) {
      return last(field, BYTES).type == BYTES;
    }

    long number(int field) {
      return last(field, VARINT).value;
    }

    boolean bool(int field) {
      return number(field) != 0;
    }

    byte[] bytes(int field) {
      Field found = last(field, BYTES);
      return Arrays.copyOfRange(data, found.offset, found.offset + (int) found.value);
    }

    String text(int field) {
      return text(last(field, BYTES));
    }

    List<String> texts(int field) {
      return repeated(field, this::text);
    }

    Message message(int field) {
      return message(last(field, BYTES));
    }

    <T> List<T> messages(int field, Function<Message, T> decode) {
      return repeated(field, each -> decode.apply(message(each)));
    }

    private String text(Field field) {
      return new String(data, field.offset, (int) field.value, StandardCharsets.UTF_8);
    }

    private Message message(Field field) {
      return new Message(data, field.offset, (int) field.value);
    }

    private Field last(int id, int type) {
      for (int i = fields.size() - 1; i >= 0; i--) {
        Field field = fields.get(i);
        if (field.id == id && field.type == type) {
          return field;
        }
      }
      return ABSENT;
    }

    private <T> List<T> repeated(int id, Function<Field, T> decode) {
      List<T> all = new ArrayList<>();
      for (Field field : fields) {
        if (field.id == id && field.type == BYTES) {
          all.add(decode.apply(field));
        }
      }
      return all;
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

    /** Returns the offset of the skipped bytes. */
    private static int skip(ByteBuffer in, long length) {
      if (length < 0 || length > in.remaining()) {
        throw malformed();
      }
      int offset = in.position();
      in.position(offset + (int) length);
      return offset;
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

    Writer numbers(int field, int[] values) {
      Writer packed = new Writer();
      Arrays.stream(values).forEach(packed::writeVarint);
      return message(field, packed);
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
