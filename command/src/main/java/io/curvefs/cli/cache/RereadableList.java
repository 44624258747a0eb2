package io.curvefs.cli.cache;

import io.curvefs.client.text.FileNameCodec;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A user-supplied list that can be read more than once. Input other than a regular file, such as a
 * pipe, is first spooled to an unlinked temporary file, which is freed on close.
 */
final class RereadableList implements AutoCloseable {
  private static final String STANDARD_INPUT = "-";

  private final String name;
  private final FileChannel channel;

  private RereadableList(String name, FileChannel channel) {
    this.name = name;
    this.channel = channel;
  }

  /** Opens a file, or standard input for {@code -}. */
  static RereadableList open(String list) throws IOException {
    if (list.equals(STANDARD_INPUT)) {
      return spooled("standard input", System.in);
    }
    Path file = FileNameCodec.path(list);
    if (Files.isRegularFile(file)) {
      return new RereadableList(list, FileChannel.open(file));
    }
    try (InputStream once = Files.newInputStream(file)) {
      return spooled(list, once);
    }
  }

  private static RereadableList spooled(String name, InputStream content) throws IOException {
    Path temporary = Files.createTempFile("curvefs-list", "");
    FileChannel channel =
        FileChannel.open(temporary, StandardOpenOption.READ, StandardOpenOption.WRITE);
    try {
      Files.delete(temporary); // the open file stays usable, and is freed however the process exits
      content.transferTo(Channels.newOutputStream(channel));
      return new RereadableList(name, channel);
    } catch (IOException | RuntimeException | Error e) {
      channel.close();
      throw e;
    }
  }

  String name() {
    return name;
  }

  /** Returns a stream over the whole list. Use only one stream at a time, and do not close it. */
  InputStream newStream() throws IOException {
    return new BufferedInputStream(Channels.newInputStream(channel.position(0)));
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
