package io.curvefs.admin.sort;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.IOException;

/** Encodes the records of an {@link ExternalSort}. The bytes never outlive the process. */
public interface SpillCodec<T> {
  /** Writes at least one byte. */
  void write(T record, CodedOutputStream out) throws IOException;

  T read(CodedInputStream in) throws IOException;

  /** Estimates the heap that a record takes, including a reference to it. */
  int heapBytes(T record);
}
