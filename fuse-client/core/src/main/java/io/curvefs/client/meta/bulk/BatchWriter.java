package io.curvefs.client.meta.bulk;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.NewEntry;
import io.curvefs.slice.ImportedFiles;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Creates complete entries of one directory, with one request and one Raft entry for each batch.
 * Every command that creates files in bulk uses it. Thread-safe if its sender is.
 */
public record BatchWriter(InodeId directory, Sender sender) {
  /** Sends one batch; see {@link BatchClient#create}. */
  @FunctionalInterface
  public interface Sender {
    @Nullable InodeId send(CreateBatch batch) throws ErrorCodeException;
  }

  /** Receives the inode of an entry as soon as its batch is applied. */
  @FunctionalInterface
  public interface Listener<T> {
    void created(T item, InodeId inode) throws ErrorCodeException;
  }

  /** The size of a batch that is being collected. Not thread-safe. */
  public static final class Size {
    private int entries;
    private long bytes;

    public void add(NewEntry entry) {
      entries++;
      bytes += ImportedFiles.storedBytes(entry);
    }

    public boolean isFull() {
      return entries >= BatchClient.ENTRIES || bytes >= BatchClient.BYTES;
    }

    /** Whether the entry belongs in this batch. One that fills a batch is sent alone. */
    boolean accepts(NewEntry entry) {
      return entries == 0 || (!isFull() && ImportedFiles.storedBytes(entry) < BatchClient.BYTES);
    }

    /** Returns the used part of a batch's capacity, in entries. */
    public int weight() {
      long byBytes = bytes * BatchClient.ENTRIES / BatchClient.BYTES;
      return (int) Math.min(BatchClient.ENTRIES, Math.max(entries, byBytes));
    }
  }

  /** Divides items into batches, in order. {@link #write} sends each of them in one request. */
  public static <T> List<List<T>> split(List<T> items, Function<T, NewEntry> entryOf) {
    List<List<T>> batches = new ArrayList<>();
    for (int first = 0, end = 0; first < items.size(); first = end) {
      Size size = new Size();
      for (; end < items.size(); end++) {
        NewEntry entry = entryOf.apply(items.get(end));
        if (!size.accepts(entry)) {
          break;
        }
        size.add(entry);
      }
      batches.add(items.subList(first, end));
    }
    return batches;
  }

  /**
   * Creates entries. Each batch is created whole or not at all, and a failure ends the call.
   *
   * @param attributes if not null, the directory gets these attributes with the last batch
   */
  public <T> void write(
      List<T> items,
      Function<T, NewEntry> entryOf,
      @Nullable NewEntry attributes,
      Listener<T> listener)
      throws ErrorCodeException {
    if (items.isEmpty() && attributes != null) {
      setAttributes(attributes);
    }
    int left = items.size();
    for (List<T> batch : split(items, entryOf)) {
      CreateBatch.Builder request = newRequest();
      batch.forEach(item -> request.addEntries(entryOf.apply(item)));
      left -= batch.size();
      if (left == 0 && attributes != null) {
        request.setDirectory(attributes);
      }
      long id = Objects.requireNonNull(sender.send(request.build())).value();
      for (T item : batch) {
        listener.created(item, new InodeId(id++));
      }
    }
  }

  /** Sets the directory's mode, owner, times, ACLs and extended attributes. */
  public void setAttributes(NewEntry attributes) throws ErrorCodeException {
    sender.send(newRequest().setDirectory(attributes).build());
  }

  private CreateBatch.Builder newRequest() {
    return CreateBatch.newBuilder().setParent(directory.value());
  }
}
