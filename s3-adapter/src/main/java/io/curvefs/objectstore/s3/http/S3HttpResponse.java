package io.curvefs.objectstore.s3.http;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** An HTTP response: status, headers, and a body that can be read once. Not thread-safe. */
public interface S3HttpResponse {
  int PIECE_BYTES = 8 << 10;

  /** Enough for a listing of 1,000 objects with keys of maximum length. */
  int DOCUMENT_BYTES_MAX = 16 << 20;

  int status();

  @Nullable String header(String name);

  /**
   * Reads part of the body.
   *
   * @param into must have space remaining
   * @return the number of bytes read; -1 at the end
   * @throws EOFException if the connection closes before the body is complete
   */
  int read(ByteBuffer into) throws IOException;

  /**
   * Like {@link #read(ByteBuffer)}, but may scatter into the buffers starting at {@code first},
   * which must have space remaining.
   */
  default long read(ByteBuffer[] into, int first) throws IOException {
    return read(into[first]);
  }

  /** Reads a successful response's body that is not an object, and throws it if it is an error. */
  default byte[] readDocument() throws IOException {
    byte[] document = readRemaining(DOCUMENT_BYTES_MAX);
    ErrorResponseParser.requireNoError(status(), document);
    return document;
  }

  /** Reads the rest of the body, stopping once the given size is reached. */
  default byte[] readRemaining(int bytesMax) throws IOException {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    ByteBuffer piece = ByteBuffer.allocate(Math.min(bytesMax, PIECE_BYTES));
    while (all.size() < bytesMax && read(piece) >= 0) {
      all.write(piece.array(), 0, piece.position());
      piece.clear();
    }
    return all.toByteArray();
  }
}
