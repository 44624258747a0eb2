package io.curvefs.client.mount;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountProtocol;
import io.curvefs.client.mount.HandoverSocket.HandoverMessage;
import io.curvefs.client.state.MountState;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * The new worker's side of an upgrade; the other side is {@link HandoverSender}. Until {@link
 * #stopPredecessor} returns, the exit of this process leaves the old worker running.
 */
final class HandoverReceiver {
  private static final int LOCK_EX_NB = 2 | 4;
  private static final int ESTALE = 116;
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(5);

  /** Longer than all timeouts of the old worker together. */
  private static final Duration STOP_TIMEOUT = Duration.ofMinutes(4);

  private final HandoverSocket socket;
  private final MountIdentity identity;
  private final List<Integer> fuseDescriptors;
  private final MemoryFile stateFile;
  private int lock = -1;

  /** Asks the worker of a mount for its descriptors. That worker continues to serve. */
  HandoverReceiver(MountControlClient mount) throws IOException {
    this.socket = connect(mount);
    HandoverMessage offer = expect(HandoverSender.OFFER);
    String[] parts = offer.text().split(" ", 3);
    MountState.requireReadable(Long.parseLong(parts[1]));
    if (offer.descriptors().size() < 2) {
      throw new IOException("the descriptors of the old worker did not arrive: see ulimit -n");
    }
    this.identity = MountIdentity.decode(parts[2]);
    this.fuseDescriptors = new ArrayList<>(offer.descriptors());
    this.stateFile = new MemoryFile(fuseDescriptors.remove(1));
  }

  private static HandoverSocket connect(MountControlClient mount) throws IOException {
    Path directory =
        Files.createTempDirectory(
            HandoverSocket.parentDirectory(), HandoverSocket.DIRECTORY_PREFIX);
    String token =
        directory.getFileName().toString().substring(HandoverSocket.DIRECTORY_PREFIX.length());
    String secret = UUID.randomUUID().toString().replace("-", "");
    Path secretFile = directory.resolve(HandoverSocket.SECRET_PREFIX + secret);
    try (HandoverSocket listener = HandoverSocket.listen(directory)) {
      Files.createFile(secretFile);
      AbandonableCallRunner.await(
          "the mount at " + mount.root(),
          AbandonableCallRunner.start("handover", () -> request(mount, token, secret)),
          HandoverSender.RESPONSE_TIMEOUT);
      return listener.accept(HandoverSender.RESPONSE_TIMEOUT);
    } finally {
      Files.deleteIfExists(directory.resolve(HandoverSocket.FILE));
      Files.deleteIfExists(secretFile);
      Files.delete(directory);
    }
  }

  private static byte[] request(MountControlClient mount, String token, String secret)
      throws IOException {
    try {
      return mount.channel.get(MountProtocol.HANDOVER + token + "." + secret);
    } catch (MountControlClient.AttributeException e) {
      String reason =
          switch (e.errno) {
            case Errno.ENODATA -> "it was mounted with norestart; unmount it and mount it again";
            case Errno.EACCES -> "another user has mounted it";
            case Errno.ENOENT, ESTALE ->
                "its worker does not see %s; set CURVEFS_HANDOVER_DIR to a directory that both share"
                    .formatted(HandoverSocket.parentDirectory());
            default -> e.getMessage();
          };
      throw new IOException("cannot take over " + mount.root() + ": " + reason, e);
    }
  }

  private HandoverMessage expect(String prefix) throws IOException {
    HandoverMessage message = socket.receive(HandoverSender.RESPONSE_TIMEOUT);
    if (message.text().startsWith(HandoverSender.REFUSED)) {
      throw new IOException(message.text().substring(HandoverSender.REFUSED.length()));
    }
    if (!message.text().startsWith(prefix)) {
      throw new IOException("the old worker exited during the handover");
    }
    return message;
  }

  MountIdentity identity() {
    return identity;
  }

  /** Returns the old worker's descriptors of the connection; at least one. */
  List<Integer> fuseDescriptors() {
    return fuseDescriptors;
  }

  MemoryFile stateFile() {
    return stateFile;
  }

  /**
   * Has the old worker prepare its state, and waits until it has exited. Its supervisor does not
   * restart it before {@link #finish} or the exit of this process.
   */
  void stopPredecessor(Runnable progress) throws IOException {
    // The lock belongs to an open file, so that must not be the one that was received.
    lock = LibC.INSTANCE.open(stateFile.path().toString(), LibC.O_CLOEXEC, 0);
    if (lock < 0 || LibC.INSTANCE.flock(lock, LOCK_EX_NB) != 0) {
      throw new IOException("cannot lock the mount's state: " + Errno.text(Errno.last()));
    }
    socket.send(HandoverSender.STOP);
    long deadline = System.nanoTime() + STOP_TIMEOUT.toNanos();
    while (!socket.awaitReadable(PROGRESS_INTERVAL) && System.nanoTime() - deadline < 0) {
      progress.run();
    }
    expect(HandoverSender.PREPARED);
    socket.receive(HandoverSender.RESPONSE_TIMEOUT); // it ends with that process
    socket.close();
  }

  /** Lets the old supervisor see who is responsible for the mount now. */
  void finish() {
    LibC.INSTANCE.close(lock);
  }
}
