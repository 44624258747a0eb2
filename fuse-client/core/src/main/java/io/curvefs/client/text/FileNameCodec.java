package io.curvefs.client.text;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.Charset;
import java.nio.charset.CharsetDecoder;
import java.nio.charset.CharsetEncoder;
import java.nio.charset.CoderResult;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Converts losslessly between file names of arbitrary bytes and strings, independently of the
 * locale. Uses UTF-8, and maps each invalid byte to a surrogate from U+DC80 to U+DCFF, as Python
 * does (PEP 383).
 */
public final class FileNameCodec {
  /** Encodes such strings back to their original bytes. */
  public static final Charset CHARSET = new SurrogateEscapeCharset();

  /**
   * A path without children, so that converting a path below it to a URI never accesses a real
   * file.
   */
  private static final Path NOWHERE = Path.of("/dev/null");

  private FileNameCodec() {}

  public static String of(byte[] bytes) {
    CharsetDecoder decoder = UTF_8.newDecoder();
    ByteBuffer in = ByteBuffer.wrap(bytes);
    CharBuffer out = CharBuffer.allocate(bytes.length);
    for (CoderResult result = decoder.decode(in, out, true);
        result.isError();
        result = decoder.decode(in, out, true)) {
      for (int i = 0; i < result.length(); i++) {
        out.put((char) (0xDC00 | (in.get() & 0xFF)));
      }
    }
    return out.flip().toString();
  }

  public static String of(ByteString bytes) {
    return of(bytes.toByteArray());
  }

  public static String of(Path path) {
    String text = path.toString();
    if (isAscii(text)) {
      return text;
    }
    Path relative = path.isAbsolute() ? withoutRoot(path) : path;
    String uri = NOWHERE.resolve(relative).toUri().getRawPath();
    String given = uri.substring(NOWHERE.toString().length() + 1);
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    for (int i = 0; i < given.length(); i++) {
      char c = given.charAt(i);
      bytes.write(c == '%' ? Integer.parseInt(given, i + 1, i + 3, 16) : c);
      i += c == '%' ? 2 : 0;
    }
    return (path.isAbsolute() ? "/" : "") + of(bytes.toByteArray());
  }

  public static byte[] bytes(String text) {
    return text.getBytes(isAscii(text) ? US_ASCII : CHARSET);
  }

  public static byte[] bytes(Path path) {
    return bytes(of(path));
  }

  public static ByteString byteString(String text) {
    return ByteString.copyFrom(bytes(text));
  }

  public static ByteString byteString(Path path) {
    return byteString(of(path));
  }

  /** Returns the bytes of a path followed by a NUL, for a system call. */
  public static byte[] cString(Path path) {
    return bytes(of(path) + "\0");
  }

  /** Returns the path with exactly these bytes. Java's own conversion depends on the locale. */
  public static Path path(String text) {
    if (isAscii(text)) {
      return Path.of(text);
    }
    StringBuilder uri = new StringBuilder("file:///");
    for (byte b : bytes(text)) {
      uri.append(b == '/' ? "/" : "%%%02X".formatted(b & 0xFF));
    }
    Path absolute = Path.of(URI.create(uri.toString().replaceAll("(?<=.{7})/+", "/")));
    return text.startsWith("/") ? absolute : withoutRoot(absolute);
  }

  /**
   * Strips the root and keeps all name elements. {@link Path#relativize} would resolve {@code ..}
   * elements.
   */
  private static Path withoutRoot(Path absolute) {
    return absolute.subpath(0, absolute.getNameCount());
  }

  private static boolean isAscii(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (text.charAt(i) >= 0x80) {
        return false;
      }
    }
    return true;
  }

  private static boolean isByte(char c) {
    return c >= 0xDC80 && c <= 0xDCFF;
  }

  private static final class SurrogateEscapeCharset extends Charset {
    SurrogateEscapeCharset() {
      super("X-curvefs-raw", new String[0]);
    }

    @Override
    public boolean contains(Charset other) {
      return UTF_8.contains(other);
    }

    @Override
    public CharsetDecoder newDecoder() {
      return UTF_8.newDecoder();
    }

    @Override
    public CharsetEncoder newEncoder() {
      return new SurrogateEscapeEncoder(this);
    }
  }

  private static final class SurrogateEscapeEncoder extends CharsetEncoder {
    SurrogateEscapeEncoder(Charset charset) {
      super(charset, 1, 3);
    }

    @Override
    protected CoderResult encodeLoop(CharBuffer in, ByteBuffer out) {
      while (in.hasRemaining()) {
        char c = in.get(in.position());
        int chars = Character.isHighSurrogate(c) ? 2 : 1;
        if (in.remaining() < chars) {
          return CoderResult.UNDERFLOW;
        }
        byte[] bytes =
            c < 0x80 || isByte(c)
                ? new byte[] {(byte) c}
                : in.subSequence(0, chars).toString().getBytes(UTF_8);
        if (out.remaining() < bytes.length) {
          return CoderResult.OVERFLOW;
        }
        out.put(bytes);
        in.position(in.position() + chars);
      }
      return CoderResult.UNDERFLOW;
    }
  }

  /** Appends to a relative path, which is empty for the top of a tree. */
  public static ByteString join(ByteString directory, ByteString name) {
    return directory.isEmpty() ? name : directory.concat(ByteString.copyFromUtf8("/")).concat(name);
  }

  /** Splits a path at its slashes, dropping empty names. */
  public static List<ByteString> names(ByteString path) {
    List<ByteString> names = new ArrayList<>();
    int begin = 0;
    for (int at = 0; at <= path.size(); at++) {
      if (at == path.size() || path.byteAt(at) == '/') {
        if (at > begin) {
          names.add(path.substring(begin, at));
        }
        begin = at + 1;
      }
    }
    return names;
  }
}
