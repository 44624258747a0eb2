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

/**
 * Serves the control interface of a mount: extended attributes, mostly of its root, through which
 * commands query and control it. Thread-safe.
 */
final class MountControl implements ControlAttributes {
  static final String PID = PREFIX + "pid";
  static final String STATS = PREFIX + "stats";
  static final String BUCKET = PREFIX + "bucket";
  static final String ACCESS_LOG = PREFIX + "access_log";
  static final String DROP_CACHES = PREFIX + "drop_caches";

  /**
   * The getxattr variant of {@link #DROP_CACHES}, for read-only mounts. The rest of the attribute
   * name selects what to drop.
   */
  static final String DROP_CACHES_BY_ASKING = DROP_CACHES + ".";

  /**
   * Reports the write-back backlog. Setting it to {@link #LEAVE} leaves the backlog in the journal
   * at unmount.
   */
  static final String WRITEBACK = PREFIX + "writeback";

  static final String LEAVE = "leave";

  /** Reports why warmup is currently unavailable; empty if it is available. */
  static final String PROBLEM = WarmupMessages.PREFIX + "problem";

  private final String bucket;
  private final String accessLog;

  private final MeterRegistry registry;
  private final Backlog backlog;
  private final MountWarmup warmup;
  private final Dropper dropper;
  private final Runnable leaver;

  /**
   * The value of {@link #DROP_CACHES} that drops only the memory tier. Any other value drops all
   * caches.
   */
  static final String MEMORY_ONLY = "memory";

  /** Drops the mount's caches. */
  @FunctionalInterface
  interface Dropper {
    /**
     * Drops the caches.
     *
     * @param memoryOnly whether to drop only the memory tier, so that the next reads come from
     *     lower tiers; the kernel's caches and the metadata cache are then kept
     */
    void drop(boolean memoryOnly) throws IOException;
  }

  /**
   * Creates the control interface.
   *
   * @param bucket the endpoint and bucket, for display
   * @param accessLog the path of the access log; empty if there is none
   * @param leaver makes the mount leave its backlog in the journal at unmount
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
      warmup.rights().require(asker); // the kernel checks only read permission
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
            warmup.rights().require(asker); // the kernel checks only read permission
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
        backlog.hurry(); // umount polls until the backlog is empty; stats reads it once
        yield ByteString.copyFromUtf8(backlog.staged().map(StagedText::of).orElse(""));
      }
      default -> null;
    };
  }

  @Override
  public boolean set(Asker asker, InodeId inode, String name, ByteString value) throws IOException {
    // the kernel checks only this inode's permissions, which is not enough
    warmup.rights().require(asker);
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
