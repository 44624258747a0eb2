package io.curvefs.simulation.checkpoints;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.JournalDisk;
import io.curvefs.simulation.SimulatedMount;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** The model of a file that one mount writes from its start to its end. */
final class SavedFile {
  final String name;
  final InodeId inode;
  final byte[] content;
  final SimulatedProcess writer;

  /** The session that the writer had before its first write. */
  final SessionId session;

  /** The writer's journal, if it has one. */
  final @Nullable JournalDisk disk;

  /** The length at the last fsync, close or rename that returned. */
  int acknowledged;

  boolean mayBeRemoved;

  /** A truncation has begun, so this model no longer describes the file. */
  boolean isSuperseded;

  SavedFile(String name, InodeId inode, byte[] content, SimulatedMount mount, DataMount data)
      throws ErrorCodeException {
    this.name = name;
    this.inode = inode;
    this.content = content;
    writer = mount.process();
    session = mount.meta().session();
    disk = data.disk();
  }

  /** Whether these bytes are the start of the content, and at least as many as given. */
  boolean startsWith(byte[] bytes, int lengthMin) {
    return bytes.length >= lengthMin
        && bytes.length <= content.length
        && Arrays.equals(bytes, 0, bytes.length, content, 0, bytes.length);
  }

  boolean isWhole(byte[] bytes) {
    return Arrays.equals(bytes, content);
  }

  @Override
  public String toString() {
    return "%s (inode %s, %d bytes from %s)".formatted(name, inode, content.length, writer);
  }
}
