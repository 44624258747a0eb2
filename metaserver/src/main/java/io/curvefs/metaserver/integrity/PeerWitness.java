package io.curvefs.metaserver.integrity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.DurableStates;
import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers what each other server has last reported to have on its disk; see {@link
 * DurableStateReporter}. A lost or old file is only less evidence, so none is fsynced. Thread-safe.
 */
public final class PeerWitness {
  private static final Logger log = LoggerFactory.getLogger(PeerWitness.class);

  private final DataDirectory directory;

  @GuardedBy("this")
  private final Map<Integer, DurableStates> reports = new HashMap<>();

  @GuardedBy("this")
  private final Map<Integer, DurableStates> unsaved = new HashMap<>();

  public PeerWitness(DataDirectory directory) {
    this.directory = directory;
  }

  /** Returns a server's last report, which is empty if there is none. May read a file. */
  public DurableStates recall(int server) {
    DurableStates stored = read(directory.peerReport(server));
    synchronized (this) {
      return reports.getOrDefault(server, stored);
    }
  }

  /** Replaces a server's report. Does not block. */
  public synchronized void remember(int server, DurableStates report) {
    reports.put(server, report);
    unsaved.put(server, report);
  }

  /** Returns the report in a file, or an empty one if the file is missing or damaged. */
  public static DurableStates read(Path file) {
    try {
      ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(file));
      if (bytes.remaining() >= Integer.BYTES
          && bytes.getInt() == Checksums.crc32c(bytes.duplicate())) {
        return DurableStates.parseFrom(bytes);
      }
    } catch (IOException e) {
      log.trace("there is no report in {}", file);
    }
    return DurableStates.getDefaultInstance();
  }

  /** Writes the new reports to their files. Called by one thread. */
  public void save() {
    Map<Integer, DurableStates> changed;
    synchronized (this) {
      changed = new TreeMap<>(unsaved);
      unsaved.clear();
    }
    changed.forEach(this::save);
  }

  private void save(int server, DurableStates report) {
    byte[] message = report.toByteArray();
    ByteBuffer bytes = ByteBuffer.allocate(Integer.BYTES + message.length);
    bytes.putInt(Checksums.crc32c(ByteBuffer.wrap(message))).put(message);
    Path file = directory.peerReport(server);
    try {
      Path next = Files.write(file.resolveSibling(file.getFileName() + ".new"), bytes.array());
      Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      log.debug("cannot save the report of server {}: {}", server, e.getMessage());
    }
  }
}
