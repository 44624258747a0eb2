package io.curvefs.admin.support;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Optional;

/** Common compression formats, recognized by file name or by content. */
public enum CompressionFormat {
  GZIP("1f8b", "gz|gzip|tgz"),
  BZIP2("425a68", "bz2|bzip2"),
  ZSTD("28b52ffd|502a4d18", "zst|zstd"), // pzstd begins with a skippable frame
  XZ("fd377a585a00", "xz"),
  LZ4("04224d18|02214c18", "lz4"),
  ZIP("504b0304", "zip");

  /** The number of bytes that {@link #ofContent} needs. */
  public static final int MAGIC_BYTES_MAX = 6;

  private final String magicPattern;
  private final String namePattern;

  CompressionFormat(String magicHex, String suffixes) {
    this.magicPattern = "(" + magicHex + ").*";
    this.namePattern = "(?s).*[.](" + suffixes + ")";
  }

  /** Returns the format that a file's suffix stands for, ignoring case. */
  public static Optional<CompressionFormat> ofName(Path file) {
    String name = file.toString().toLowerCase(Locale.ROOT);
    return Arrays.stream(values()).filter(format -> name.matches(format.namePattern)).findFirst();
  }

  /** Returns the format of data that begins with the given bytes. */
  public static Optional<CompressionFormat> ofContent(byte[] start) {
    String hex = HexFormat.of().formatHex(start);
    return Arrays.stream(values()).filter(format -> hex.matches(format.magicPattern)).findFirst();
  }

  /** Returns the program that compresses standard input to standard output. */
  public String program() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Returns the command that decompresses the file after it to standard output. */
  public String decompressCommand() {
    return this == ZIP ? "unzip -p" : program() + " -dc";
  }
}
