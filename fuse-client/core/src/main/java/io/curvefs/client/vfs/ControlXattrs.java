package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Virtual extended attributes through which commands communicate with the mount process, wherever
 * they run. They exist on every inode, because a bind mount may hide the root. Their names start
 * with {@code curvefs.}; they are neither stored nor listed.
 */
public interface ControlXattrs {
  String PREFIX = "curvefs.";

  /**
   * The attributes of tree jobs. The kernel checks no permissions on the inode for the system
   * namespace.
   */
  String TREE_PREFIX = "system.curvefs.tree.";

  /** The attributes of warmups in the system namespace; see {@link #TREE_PREFIX}. */
  String WARMUP_PREFIX = "system.curvefs.warmup.";

  /**
   * The one attribute of tree jobs in the trusted namespace, which the kernel lets a caller read
   * only with CAP_SYS_ADMIN.
   */
  String TREE_ADMIN_TICKET = "trusted.curvefs.tree.ticket";

  /**
   * The mount's Prometheus page, compressed with gzip. For the trusted namespace the kernel needs
   * no attributes of the inode, so it can be read while the metaservers are down.
   */
  String METRICS = "trusted.curvefs.metrics";

  /**
   * A sample of the mount's counters and of the caller's jobs. In the system namespace, any user
   * can read it, even while the metaservers are down.
   */
  String ACTIVITY = "system.curvefs.activity";

  /** Like {@link #ACTIVITY}, and counts the descendants of the caller's parent separately. */
  String ACTIVITY_OF_SIBLINGS = ACTIVITY + ".siblings";

  /** Exists, with an empty value, if the mount has authenticated to its cluster with a token. */
  String AUTHENTICATED = "system.curvefs.authenticated";

  /** Exists if the mount fails all calls until it is unmounted, and has the cause and the fix. */
  String FAILURE = "system.curvefs.failure";

  /** The version and commit of the mount's worker. */
  String VERSION = "system.curvefs.version";

  /**
   * On a directory, {@code UUID:PATH}: its file system and its path there. It is in the user
   * namespace, because the Hadoop client can read no other.
   */
  String LOCATION = "user.curvefs.location";

  /** Exists, with an empty value, on a file that reads any of its bytes from an import source. */
  String HAS_IMPORTED = PREFIX + "clone.has_imported";

  /** Exists, with an empty value, while the file system has no import sources. */
  String NO_SOURCES = PREFIX + "clone.no_sources";

  /** Setting it lets copy_file_range(2) share imported data with a file, until that is closed. */
  String SHARE_IMPORTED = PREFIX + "clone.share_imported";

  /** The credentials of the calling process. Valid only until the call returns. */
  interface CallerCredentials {
    /** The uid and gid of a caller that a mount with the option idmap cannot identify. */
    int UNKNOWN = -1;

    /** An unknown caller is in no group, and two of them need not be the same user. */
    default boolean isKnown() {
      return uid() != UNKNOWN;
    }

    int uid();

    int gid();

    /** The id of the calling thread, or 0 if it is outside the mount's pid namespace. */
    int thread();

    /** Whether the caller is a member of the group, as its primary or a supplementary group. */
    boolean isInGroup(int gid);

    /** The caller's Slurm job, pod or container; empty if it has none or is unknown. */
    default String job() {
      return "";
    }

    /** Describes the caller for the trash. */
    default Deleter asDeleter() {
      Deleter.Builder deleter = Deleter.newBuilder().setJob(job());
      return (isKnown() ? deleter.setUid(uid()) : deleter).build();
    }
  }

  /**
   * Returns the attribute's current value, or null if there is no such attribute. The kernel has
   * already checked that the caller may read the inode.
   */
  @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name) throws IOException;

  /**
   * Executes the command that setting the attribute represents. The kernel has already checked that
   * the caller may write to the inode.
   *
   * @return false if there is no such attribute
   */
  boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value)
      throws IOException;
}
