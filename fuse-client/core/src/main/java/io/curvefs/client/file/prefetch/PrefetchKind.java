package io.curvefs.client.file.prefetch;

import com.google.protobuf.ByteString;
import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;

/** Kinds of files that programs read together, recognized by their names. */
enum PrefetchKind {
  SOURCE(SiblingReadPredictor.SMALL_BYTES_MAX, 64 << 20),
  BYTECODE(SiblingReadPredictor.SMALL_BYTES_MAX, 64 << 20),
  LIBRARY(32 << 20, 64 << 20),
  /**
   * Anything but code. It may be a sample of a dataset, so little is prefetched without success.
   */
  OTHER(128 << 10, 4 << 20);

  /** Omits txt, json, xml and csv, in which datasets store their samples and labels. */
  private static final Set<ByteString> SOURCE_SUFFIXES =
      suffixes(
          "py pyi pyx pxd c cc cpp cxx h hh hpp cu cuh rs go java scala kt js mjs cjs jsx tsx rb pl"
              + " pm lua jl R sh proto cmake md rst toml yaml yml cfg ini");

  private static final Set<ByteString> BYTECODE_SUFFIXES = suffixes("pyc class");
  private static final ByteString LIBRARY_SUFFIX = ByteString.copyFromUtf8("so");

  /** Longer files are not prefetched. */
  final long bytesMax;

  /** The initial and the maximum credit. */
  final long creditBytes;

  PrefetchKind(long bytesMax, long creditBytes) {
    this.creditBytes = creditBytes;
    this.bytesMax = bytesMax;
  }

  private static Set<ByteString> suffixes(String words) {
    return Arrays.stream(words.split(" "))
        .map(ByteString::copyFromUtf8)
        .collect(Collectors.toUnmodifiableSet());
  }

  static PrefetchKind of(ByteString name) {
    int end = name.size();
    boolean isNumber = true;
    for (int at = end - 1; at > 0; at--) {
      byte character = name.byteAt(at);
      if (character != '.') {
        isNumber &= character >= '0' && character <= '9';
      } else if (isNumber) {
        end = at; // a version, as in libgfortran.so.5.0.0
      } else {
        return ofSuffix(name.substring(at + 1, end));
      }
    }
    return OTHER;
  }

  private static PrefetchKind ofSuffix(ByteString suffix) {
    if (SOURCE_SUFFIXES.contains(suffix)) {
      return SOURCE;
    }
    if (BYTECODE_SUFFIXES.contains(suffix)) {
      return BYTECODE;
    }
    return suffix.equals(LIBRARY_SUFFIX) ? LIBRARY : OTHER;
  }
}
