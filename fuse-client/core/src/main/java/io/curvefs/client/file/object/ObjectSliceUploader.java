package io.curvefs.client.file.object;

import static io.curvefs.slice.ChunkLayout.BLOCK_BYTES;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import io.curvefs.slice.ChunkLayout;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Uploads slices straight to the bucket, also on a mount with write-back. */
final class ObjectSliceUploader implements SliceUploader {
  private static final Logger log = LoggerFactory.getLogger(ObjectSliceUploader.class);

  private final ObjectIoContext store;

  ObjectSliceUploader(ObjectIoContext store) {
    this.store = store;
  }

  @Override
  public SliceUpload upload(InputStream data, int length) throws IOException {
    long slice = store.sliceIds().next().value();
    List<CompletableFuture<Void>> puts = new ArrayList<>();
    try {
      for (SliceBlockId block : blocks(slice, length)) {
        puts.add(put(block, read(data, block.length())));
      }
    } catch (IOException e) {
      discard(List.of(upload(slice, puts.size() * BLOCK_BYTES, puts)));
      throw e;
    }
    return upload(slice, length, puts);
  }

  @Override
  public CompletableFuture<Void> upload(InlineBlock block) throws IOException {
    int length = block.getData().size();
    return put(
        new SliceBlockId(block.getSlice(), 0, length), read(block.getData().newInput(), length));
  }

  @Override
  public long reserveSliceIds(int count) throws IOException {
    return store.sliceIds().next(count).value();
  }

  private static SliceUpload upload(long slice, int length, List<CompletableFuture<Void>> puts) {
    return new SliceUpload(
        Extent.newBuilder().setSlice(slice).setLength(length).setSliceLength(length).build(),
        CompletableFuture.allOf(puts.toArray(CompletableFuture<?>[]::new)));
  }

  private static List<SliceBlockId> blocks(long slice, int length) {
    List<SliceBlockId> blocks = new ArrayList<>();
    for (int index = 0; index * BLOCK_BYTES < length; index++) {
      blocks.add(new SliceBlockId(slice, index, ChunkLayout.blockLength(length, index)));
    }
    return blocks;
  }

  private List<BufferPage> read(InputStream data, int length) throws IOException {
    List<BufferPage> pages = List.copyOf(store.buffer().acquire(PagePool.pagesFor(length)));
    try {
      byte[] piece = new byte[Math.min(length, PagePool.PAGE_BYTES)];
      int left = length;
      for (BufferPage page : pages) {
        int count = Math.min(left, piece.length);
        if (data.readNBytes(piece, 0, count) < count) {
          throw new EOFException("the data ends before the length of its file");
        }
        page.buffer().put(0, piece, 0, count);
        left -= count;
      }
      return pages;
    } catch (IOException e) {
      store.buffer().release(pages);
      throw e;
    }
  }

  private CompletableFuture<Void> put(SliceBlockId block, List<BufferPage> pages) {
    PagedBytes content = PagedBytes.adopt(pages, block.length());
    store.buffer().sending(pages.size());
    return store
        .upload(block, content.buffers())
        .whenComplete(
            (done, failure) -> {
              store.buffer().sendCompleted(pages.size());
              try {
                if (failure == null) {
                  store.cache().offer(block.writtenTo(0), content);
                }
              } finally {
                content.release();
                store.buffer().handOver(pages.size());
              }
            });
  }

  @Override
  @SuppressWarnings("FutureReturnValueIgnored") // delete logs its failure
  public void discard(List<SliceUpload> uploads) {
    List<String> keys =
        uploads.stream()
            .flatMap(one -> blocks(one.extent().getSlice(), one.extent().getLength()).stream())
            .map(store::key)
            .toList();
    if (!keys.isEmpty()) {
      CompletableFuture.allOf(
              uploads.stream().map(SliceUpload::stored).toArray(CompletableFuture<?>[]::new))
          .whenCompleteAsync((done, failure) -> delete(keys), store.background());
    }
  }

  private void delete(List<String> keys) {
    try {
      store.objects().delete(keys);
    } catch (ObjectStoreException e) {
      log.warn(
          "cannot delete {} unused objects; 'curvefs gc' finds them: {}",
          keys.size(),
          e.getMessage());
    }
  }
}
