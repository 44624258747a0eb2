package io.curvefs.client.tree;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import java.io.IOException;

/** Parses a job's input after reserving its heap, which for tiny fields is many times its size. */
public final class InputParser {
  /** The bytes are read in pieces, joined, and copied into the message's fields. */
  public static final int COPIES = 3;

  private InputParser() {}

  /** Reserves memory, or ends the job. */
  @FunctionalInterface
  public interface MemoryClaim {
    void require(long bytes) throws IOException;
  }

  /**
   * Parses a message without repeated fields below its top level. The caller has reserved {@link
   * #COPIES} times its size.
   *
   * @param fieldBytes the heap of a top-level field, besides its content
   */
  public static <T extends Message> T parse(
      Parser<T> parser, byte[] bytes, int fieldBytes, MemoryClaim memory) throws IOException {
    CodedInputStream in = CodedInputStream.newInstance(bytes);
    long fields = 0;
    for (int tag = in.readTag(); tag != 0 && in.skipField(tag); tag = in.readTag()) {
      fields++;
    }
    memory.require(fields * fieldBytes);
    return DiscardUnknownFieldsParser.wrap(parser).parseFrom(bytes);
  }
}
