package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import io.curvefs.proto.Timestamp;
import java.io.IOException;

/** Reads one integer field of a serialized protobuf message without parsing the rest. */
public final class ProtobufFieldReader {
  private ProtobufFieldReader() {}

  /**
   * Returns the field's value, or 0 if it is absent.
   *
   * @param field the number of an unsigned integer field, or of a message, whose value is its size
   */
  public static long of(ByteString message, int field) {
    return of(message.newCodedInput(), field);
  }

  /** Returns the seconds of a field of type {@code Timestamp}. */
  public static long seconds(ByteString message, int field) {
    CodedInputStream fields = message.newCodedInput();
    try {
      fields.pushLimit((int) of(fields, field));
    } catch (IOException e) {
      throw new IllegalStateException("a stored row is damaged", e);
    }
    return CodedInputStream.decodeZigZag64(of(fields, Timestamp.SECONDS_FIELD_NUMBER));
  }

  static long of(CodedInputStream fields, int field) {
    try {
      for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
        if (WireFormat.getTagFieldNumber(tag) == field) {
          return fields.readUInt64();
        }
        fields.skipField(tag);
      }
      return 0;
    } catch (IOException e) {
      throw new IllegalStateException("a stored row is damaged", e);
    }
  }
}
