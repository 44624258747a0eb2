package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.EnumOutter.ErrorType;
import com.alipay.sofa.jraft.entity.LocalStorageOutter.StablePBMeta;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.metaserver.store.DamagedDataException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * Stores a replica's term and vote with a checksum, which JRaft's own storage lacks. A replica that
 * has lost them could vote twice in one term. JRaft calls it under the node's lock.
 */
final class VoteFile implements RaftMetaStorage {
  private final Path file;
  private long term;
  private volatile long storedTerm;
  private PeerId votedFor = PeerId.emptyPeer();
  private @Nullable NodeImpl node;

  /**
   * Reads the file in a replica's directory.
   *
   * @param mustExist whether the replica has entries, which it accepts only after it has stored a
   *     term
   * @throws DamagedDataException if the file is corrupt, or missing although it must exist
   */
  VoteFile(Path replica, boolean mustExist) throws IOException {
    file = of(replica);
    if (mustExist || Files.exists(file)) {
      StablePBMeta stored = read(file);
      term = stored.getTerm();
      storedTerm = term;
      if (!votedFor.parse(stored.getVotedfor())) {
        throw new DamagedDataException(file + " is corrupt");
      }
    }
    Files.createDirectories(replica.resolve(JRaftHost.VOTE));
  }

  /** Returns the file's path in a replica's directory. */
  static Path of(Path replica) {
    return replica.resolve(JRaftHost.VOTE).resolve("raft_meta");
  }

  @CanIgnoreReturnValue
  static StablePBMeta read(Path file) throws IOException {
    return JRaftMessageFile.read(file, StablePBMeta.parser());
  }

  static void write(Path file, long term, PeerId votedFor) throws IOException {
    JRaftMessageFile.write(
        file, StablePBMeta.newBuilder().setTerm(term).setVotedfor(votedFor.toString()).build());
  }

  @Override
  public boolean init(RaftMetaStorageOptions options) {
    node = options.getNode();
    return true;
  }

  @Override
  public boolean setTermAndVotedFor(long newTerm, PeerId peer) {
    term = newTerm;
    votedFor = peer;
    try {
      write(file, term, votedFor);
      storedTerm = term;
      return true;
    } catch (IOException e) {
      if (node != null) {
        node.onError(
            new RaftException(
                ErrorType.ERROR_TYPE_META, RaftError.EIO, "cannot write %s: %s", file, e));
      }
      return false;
    }
  }

  @Override
  public boolean setTerm(long newTerm) {
    return setTermAndVotedFor(newTerm, votedFor);
  }

  @Override
  public boolean setVotedFor(PeerId peer) {
    return setTermAndVotedFor(term, peer);
  }

  /** Returns the term in the file. Any thread may call it. */
  long storedTerm() {
    return storedTerm;
  }

  @Override
  public long getTerm() {
    return term;
  }

  @Override
  public PeerId getVotedFor() {
    return votedFor;
  }

  @Override
  public void shutdown() {}
}
