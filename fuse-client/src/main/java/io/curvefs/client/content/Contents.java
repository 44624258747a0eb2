package io.curvefs.client.content;

import io.curvefs.client.siblings.SiblingReadAhead;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The bytes of all files of a mount. Thread-safe. */
public interface Contents extends AutoCloseable {
  /** The bytes of a file, one and the same for all who have it open, each until its close. */
  FileContent open(InodeId inode);

  /** The file's bytes, when it is open or some of them are not committed; else null. */
  @Nullable FileContent find(InodeId inode);

  /**
   * Ends one {@link #open}. With the last one, what is not flushed by now never will be: somebody
   * else may still be writing the file until then.
   */
  void close(FileContent file);

  /** Fetches small files before they are opened; told of listings and opens. */
  SiblingReadAhead siblings();

  /**
   * Flushes every file.
   *
   * @return what could not be written, one line each
   */
  List<String> flushAll();

  /** Returns once others can see all that was closed or flushed here; mostly they can already. */
  default void awaitSeen() throws IOException {}

  default Backlog backlog() {
    return Backlog.NONE;
  }

  /** Call {@link #flushAll} first. */
  @Override
  void close();
}
