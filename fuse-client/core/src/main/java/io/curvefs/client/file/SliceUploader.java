package io.curvefs.client.file;

import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Uploads the data of files that do not exist yet, so that each can be created with its extents in
 * one request. Shares the write buffer and the cache with ordinary writes. Thread-safe.
 */
public interface SliceUploader {
  /**
   * A slice that no file references yet.
   *
   * @param extent maps the whole slice to the start of a chunk
   * @param stored completes when all its blocks are durable, or when all uploads have ended and one
   *     has failed
   */
  record SliceUpload(Extent extent, CompletableFuture<Void> stored) {}

  /**
   * Reads a slice and starts uploading it. Blocks while the write buffer is full. After a failure,
   * the blocks uploaded so far are deleted.
   *
   * @param length the bytes to read, from 1 to the size of a chunk
   */
  SliceUpload upload(InputStream data, int length) throws IOException;

  /**
   * Starts uploading an inline block under its own key, as its Raft group would. Can be repeated.
   * Blocks while the write buffer is full.
   */
  CompletableFuture<Void> upload(InlineBlock block) throws IOException;

  /** Returns the first of several consecutive new slice ids, for data that is stored already. */
  long reserveSliceIds(int count) throws IOException;

  /** Deletes slices in the background. The caller must be sure that no file references them. */
  void discard(List<SliceUpload> uploads);
}
