package com.github.hoistflags;

import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.WriteListener;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.Writer;

/**
 * Forwards output without buffering it, and reports it to an observer, because servlets have no
 * event for the commit of a response.
 */
final class ObservedResponse extends HttpServletResponseWrapper {
  private final ServletObserver observer;
  private ObservedStream stream;
  private PrintWriter originalWriter;
  private PrintWriter writer;

  private interface Output {
    void send() throws IOException;
  }

  ObservedResponse(HttpServletResponse response, ServletObserver observer) {
    super(response);
    this.observer = observer;
  }

  @Override
  public void flushBuffer() throws IOException {
    observe(super::flushBuffer);
  }

  @Override
  public ServletOutputStream getOutputStream() throws IOException {
    ServletOutputStream original = super.getOutputStream();
    if (stream == null || stream.out != original) {
      stream = new ObservedStream(original);
    }
    return stream;
  }

  @Override
  public PrintWriter getWriter() throws IOException {
    PrintWriter original = super.getWriter();
    if (original != originalWriter) {
      originalWriter = original;
      writer =
          new PrintWriter(new ObservedWriter(original)) {
            /** Jetty's writer formats in the response's locale. */
            @Override
            public PrintWriter format(String format, Object... arguments) {
              original.format(format, arguments);
              observer.recordOutput();
              return this;
            }

            @Override
            public boolean checkError() {
              boolean broken = original.checkError(); // It flushes.
              if (broken) {
                observer.recordDisconnect();
              } else {
                observer.recordOutput();
              }
              return broken;
            }
          };
    }
    return writer;
  }

  private void observe(Output output) throws IOException {
    try {
      output.send();
    } catch (IOException e) {
      observer.recordDisconnect();
      throw e;
    }
    observer.recordOutput();
  }

  private final class ObservedStream extends ServletOutputStream {
    private final ServletOutputStream out;

    ObservedStream(ServletOutputStream out) {
      this.out = out;
    }

    @Override
    public void write(int value) throws IOException {
      observe(() -> out.write(value));
    }

    @Override
    public void write(byte[] data, int offset, int length) throws IOException {
      observe(() -> out.write(data, offset, length));
    }

    /** Containers differ in their encoding. An exception here can be the application's fault. */
    @Override
    public void print(String text) throws IOException {
      out.print(text);
      observer.recordOutput();
    }

    @Override
    public void flush() throws IOException {
      observe(out::flush);
    }

    @Override
    public void close() throws IOException {
      observe(out::close);
    }

    @Override
    public boolean isReady() {
      return out.isReady();
    }

    @Override
    public void setWriteListener(WriteListener listener) {
      out.setWriteListener(listener);
    }
  }

  private final class ObservedWriter extends Writer {
    private final PrintWriter out;

    ObservedWriter(PrintWriter out) {
      this.out = out;
    }

    @Override
    public void write(char[] text, int offset, int length) throws IOException {
      observe(() -> out.write(text, offset, length));
    }

    @Override
    public void write(String text, int offset, int length) throws IOException {
      observe(() -> out.write(text, offset, length));
    }

    @Override
    public void flush() throws IOException {
      observe(out::flush);
    }

    @Override
    public void close() throws IOException {
      observe(out::close);
    }
  }
}
