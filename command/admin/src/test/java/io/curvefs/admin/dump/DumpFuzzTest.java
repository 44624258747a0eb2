package io.curvefs.admin.dump;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Checks the input as {@code curvefs load} does. Every line is parsed before the checksum. */
class DumpFuzzTest extends FuzzTarget {
  private static final String NAME = "night.dump";

  @Override
  protected List<byte[]> seeds() throws IOException {
    Inode.Builder root = DumpFormatTest.inode(FileType.DIRECTORY);
    root.getExtrasBuilder()
        .setWriteback(true)
        .getSnapshotBuilder()
        .getInfoBuilder()
        .setName(ByteString.copyFromUtf8("v1"))
        .addOmitted(ByteString.copyFromUtf8("a"));
    Inode.Builder file = DumpFormatTest.inode(FileType.REGULAR);
    file.addPendingBuilder().setSequence(1).setLength(5).setHost("h");
    file.getTrashedBuilder().getDeleterBuilder().setUid(5);
    byte[] marked =
        DumpFormatTest.write(
            List.of(DumpFormatTest.node("/", root), DumpFormatTest.node("/f", file)));
    return List.of(
        DumpFormatTest.write(DumpFormatTest.ENTRIES),
        DumpFormatTest.GOLDEN_WITH_IMPORTS.getBytes(UTF_8),
        marked,
        DumpFormatTest.gzip(marked));
  }

  @Override
  protected boolean parse(byte[] input) throws IOException {
    Path file = Files.write(directory.resolve(NAME), input);
    try {
      assertThat(CheckedDump.ofFile(NAME, file, inodes -> {}).totals().directories()).isPositive();
      return true;
    } catch (IOException e) {
      assertThat(e).hasMessageStartingWith(NAME);
      return false;
    }
  }
}
