package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.client.content.Backlog;
import io.curvefs.client.vfs.ControlAttributes;
import io.curvefs.client.warmup.CurveFsAttributes;
import io.curvefs.client.warmup.WarmupMessages;
import io.curvefs.id.InodeId;
import io.curvefs.metrics.MeterValues;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** What commands can ask of a mount through attributes, mostly of its root. Thread-safe. */
final class MountControl implements ControlAttributes {
  static final String PID = PREFIX + "pid";
  static final String STATS = PREFIX + "stats";
  static final String BUCKET = PREFIX + "bucket";
  static final String ACCESS_LOG = PREFIX + "access_log";
  static final String DROP_CACHES = PREFIX + "drop_caches";

  /** The same where nothing can be set, with what to drop behind it: a read-only mount. */
  static final String DROP_CACHES_BY_ASKING = DROP_CACHES + ".";

  /** What waits in the write-back journal; setting it to {@link #LEAVE} leaves that there. */
  static final String WRITEBACK = PREFIX + "writeback";

  static final String LEAVE = "leave";

  /** Why the mount can do no warmups now; empty: it can. */
  static final String PROBLEM = WarmupMessages.PREFIX + "problem";

  private final String bucket;
  private final String accessLog;

  private final MeterRegistry registry;
  private final Backlog backlog;
  private final MountWarmup warmup;
  private final Dropper dropper;
  private final Runnable leaver;

  /** The value of {@link #DROP_CACHES} that means blocks in memory alone; any other means all. */
  static final String MEMORY_ONLY = "memory";

  /** Empties caches of the mount. */
  @FunctionalInterface
  interface Dropper {
    /**
     * @param memoryOnly only blocks in memory, so that the next reads come from what lies below;
     *     what the kernel has, and metadata, stay
     */
    void drop(boolean memoryOnly) throws IOException;
  }

  /**
   * @param bucket endpoint and bucket, for people
   * @param accessLog path of the access log; empty: there is none
   * @param leaver has what is staged stay in the journal at the end of the mount
   */
  MountControl(
      String bucket,
      String accessLog,
      MeterRegistry registry,
      Backlog backlog,
      MountWarmup warmup,
      Dropper dropper,
      Runnable leaver) {
    this.bucket = bucket;
    this.accessLog = accessLog;
    this.registry = registry;
    this.backlog = backlog;
    this.warmup = warmup;
    this.dropper = dropper;
    this.leaver = leaver;
  }

  @Override
  public @Nullable ByteString get(Asker asker, InodeId inode, String name) throws IOException {
    if (name.startsWith(DROP_CACHES_BY_ASKING)) {
      warmup.rights().require(asker); // the kernel asks for read permission only
      drop(name.substring(DROP_CACHES_BY_ASKING.length()));
      return ByteString.EMPTY;
    }
    if (name.startsWith(WarmupMessages.PREFIX)) {
      return switch (name) {
        case CurveFsAttributes.OP -> warmup.curveFs().get(inode);
        case CurveFsAttributes.LIST -> warmup.curveFs().list();
        case PROBLEM -> ByteString.copyFromUtf8(warmup.problem());
        default -> {
          String asked = name.substring(WarmupMessages.PREFIX.length());
          if (WarmupMessages.commandsOrNames(asked)) {
            warmup.rights().require(asker); // the kernel asks for read permission only
          }
          yield warmup.attributes().get(asked);
        }
      };
    }
    return switch (name) {
      case PID -> ByteString.copyFromUtf8(Long.toString(ProcessHandle.current().pid()));
      case BUCKET -> ByteString.copyFromUtf8(bucket);
      case ACCESS_LOG -> ByteString.copyFromUtf8(accessLog);
      case STATS -> {
        StringBuilder text = new StringBuilder();
        MeterValues.of(registry)
            .forEach((key, value) -> text.append(key).append(' ').append(value).append('\n'));
        yield ByteString.copyFromUtf8(text.toString());
      }
      case WRITEBACK -> {
        backlog.hurry(); // umount asks until there is nothing; stats asks once
        yield ByteString.copyFromUtf8(backlog.staged().map(StagedText::of).orElse(""));
      }
      default -> null;
    };
  }

  @Override
  public boolean set(Asker asker, InodeId inode, String name, ByteString value) throws IOException {
    warmup.rights().require(asker); // the kernel has looked at this inode, and knows less
    if (name.equals(CurveFsAttributes.OP)) {
      warmup.curveFs().set(inode, value);
      return true;
    }
    if (name.startsWith(WarmupMessages.PREFIX)) {
      return warmup.attributes().set(name.substring(WarmupMessages.PREFIX.length()), value);
    }
    if (name.equals(WRITEBACK) && value.toStringUtf8().equals(LEAVE)) {
      leaver.run();
      return true;
    }
    return name.equals(DROP_CACHES) && drop(value.toStringUtf8());
  }

  private boolean drop(String what) throws IOException {
    dropper.drop(what.equals(MEMORY_ONLY));
    return true;
  }
}
