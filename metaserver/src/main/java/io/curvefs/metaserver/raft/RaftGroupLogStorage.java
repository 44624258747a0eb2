package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.conf.ConfigurationEntry;
import com.alipay.sofa.jraft.conf.ConfigurationManager;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.codec.LogEntryCodecFactory;
import com.alipay.sofa.jraft.entity.codec.v2.LogEntryV2CodecFactory;
import com.alipay.sofa.jraft.option.LogStorageOptions;
import com.alipay.sofa.jraft.storage.LogStorage;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * JRaft's log storage for one Raft group, backed by the shared log store. Each write is timed,
 * monitored for hangs, and durable before it returns. One thread writes; any thread may read.
 * Failures are reported through return values, which makes JRaft stop the group.
 */
final class RaftGroupLogStorage implements LogStorage {
  private static final Logger log = LoggerFactory.getLogger(RaftGroupLogStorage.class);

  /** The entry encoding, including checksums. The same as in {@link LegacyRaftLog}. */
  private static final LogEntryCodecFactory CODEC = LogEntryV2CodecFactory.getInstance();

  private final SharedRaftLogStore store;
  private final int number;
  private final RaftGroupMetrics metrics;
  private final LogWriteWatchdog.WatchedLog watched;
  private final MembershipListener members;
  private volatile long first;

  /** Index of the last entry, or 0 if the log is empty. */
  private volatile long last;

  /**
   * The last entry, unless the log was opened or cut since it was written. JRaft reads it for every
   * heartbeat and before every new entry, on the leader and on the followers.
   */
  private volatile @Nullable LogEntry lastWritten;

  /** Notified, in log order, of whether each configuration entry has more than one member. */
  @FunctionalInterface
  interface MembershipListener {
    void onMembership(boolean several);
  }

  /**
   * Opens a group's log.
   *
   * @param number the number of an existing log in the store
   * @param members needed because JRaft notifies the state machine only of two-stage membership
   *     changes
   */
  RaftGroupLogStorage(
      SharedRaftLogStore store,
      int number,
      RaftGroupMetrics metrics,
      LogWriteWatchdog.WatchedLog watched,
      MembershipListener members)
      throws IOException {
    RaftLogHeader head = store.head(number);
    if (head == null) {
      throw new IllegalArgumentException("no log " + number);
    }
    this.store = store;
    this.number = number;
    this.metrics = metrics;
    this.watched = watched;
    this.members = members;
    this.first = head.first();
    this.last = store.last(number);
  }

  @Override
  public boolean init(LogStorageOptions options) {
    try {
      ConfigurationManager configurations = options.getConfigurationManager();
      for (long index : store.configurations(number)) {
        LogEntry entry = getEntry(index);
        if (entry == null) {
          return false;
        }
        configurations.add(configuration(entry));
        notifyMembership(entry);
      }
      return true;
    } catch (IOException e) {
      log.error("cannot read a Raft log", e);
      return false;
    }
  }

  private void notifyMembership(LogEntry configuration) {
    members.onMembership(configuration.getPeers().size() > 1);
  }

  private static ConfigurationEntry configuration(LogEntry entry) {
    return new ConfigurationEntry(
        entry.getId().copy(),
        new Configuration(entry.getPeers(), entry.getLearners()),
        entry.getOldPeers() == null
            ? new Configuration()
            : new Configuration(entry.getOldPeers(), entry.getOldLearners()));
  }

  /** Does nothing, because other groups continue to use the store. */
  @Override
  public void shutdown() {}

  @Override
  public long getFirstLogIndex() {
    return first;
  }

  @Override
  public long getLastLogIndex() {
    return last;
  }

  /** Returns the ID of the last entry, or null if reading that entry needs the store. */
  @Nullable LogId lastWritten() {
    LogEntry cached = lastWritten;
    return cached == null ? null : cached.getId();
  }

  private boolean has(long index) {
    return index >= first && index <= last;
  }

  @Override
  public @Nullable LogEntry getEntry(long index) {
    if (!has(index)) {
      return null;
    }
    LogEntry cached = lastWritten;
    if (cached != null && cached.getId().getIndex() == index) {
      return cached;
    }
    try {
      byte[] content = store.read(number, index);
      LogEntry entry = content == null ? null : CODEC.decoder().decode(content);
      if (entry != null && !entry.isCorrupted()) {
        return entry;
      }
      // The bounds shrink before entries are removed, and grow after entries are added.
      if (content != null || (has(index) && store.read(number, index) == null && has(index))) {
        store.reportDamage(
            "entry %d of log %d in %s is missing or corrupt"
                .formatted(index, number, store.directory()));
      }
    } catch (IOException e) {
      log.error("cannot read entry {} of Raft log {}", index, number, e);
    }
    return null;
  }

  @Override
  @SuppressWarnings("deprecation") // JRaft itself calls it
  public long getTerm(long index) {
    LogEntry entry = getEntry(index);
    return entry == null ? 0 : entry.getId().getTerm();
  }

  @Override
  public boolean appendEntry(LogEntry entry) {
    return appendEntries(List.of(entry)) == 1;
  }

  @Override
  public int appendEntries(List<LogEntry> entries) {
    if (entries.isEmpty()) {
      return 0;
    }
    List<SharedRaftLogStore.Entry> stored = new ArrayList<>(entries.size());
    for (LogEntry entry : entries) {
      stored.add(stored(entry));
    }
    long begun = System.nanoTime();
    watched.begin();
    boolean written = tryWrite(() -> store.append(number, stored));
    watched.end();
    metrics.logWritten(System.nanoTime() - begun);
    if (!written) {
      return 0;
    }
    lastWritten = entries.get(entries.size() - 1);
    last = stored.get(stored.size() - 1).index();
    for (LogEntry entry : entries) {
      if (entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION) {
        notifyMembership(entry);
      }
    }
    return stored.size();
  }

  private static SharedRaftLogStore.Entry stored(LogEntry entry) {
    return new SharedRaftLogStore.Entry(
        entry.getId().getIndex(),
        CODEC.encoder().encode(entry),
        entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION);
  }

  private interface LogWrite {
    void run() throws IOException;
  }

  private boolean tryWrite(LogWrite change) {
    try {
      change.run();
      return true;
    } catch (IOException e) {
      log.error("cannot write Raft log {}", number, e);
      return false;
    }
  }

  @Override
  public boolean truncatePrefix(long firstKept) {
    first = firstKept;
    if (last < firstKept) {
      last = 0;
    }
    return tryWrite(() -> store.truncatePrefix(number, firstKept));
  }

  @Override
  public boolean truncateSuffix(long lastKept) {
    lastWritten = null;
    last = lastKept < first ? 0 : Math.min(last, lastKept);
    return tryWrite(() -> store.truncateSuffix(number, lastKept));
  }

  @Override
  public boolean reset(long next) {
    lastWritten = null;
    first = next;
    last = 0;
    return tryWrite(() -> store.clear(number, next));
  }

  Duration writeAge() {
    return watched.writeAge();
  }

  /** Returns the approximate size on disk, or 0 if the store is being closed. */
  long bytes() {
    try {
      return store.bytes(number);
    } catch (IOException e) {
      return 0;
    }
  }
}
