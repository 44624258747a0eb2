package io.curvefs.client.file.object;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Loads the blocks of imported slices from their sources, and passes all other blocks on.
 * Thread-safe.
 */
public final class ImportedBlockLoader implements CacheMissBlockLoader {
  private final MetaClient meta;
  private final SourceBuckets sources;
  private final CacheMissBlockLoader ownBlocks;

  /**
   * Creates a loader.
   *
   * @param sources must track the sources in {@link MetaClient#fileSystem}; remains owned by the
   *     caller
   * @param ownBlocks loads the blocks that the file system has written
   */
  public ImportedBlockLoader(
      MetaClient meta, SourceBuckets sources, CacheMissBlockLoader ownBlocks) {
    this.meta = meta;
    this.sources = sources;
    this.ownBlocks = ownBlocks;
  }

  @Override
  public void load(SliceBlockId id, int offset, int length, List<ByteBuffer> into)
      throws IOException {
    ImportedObject object = id.imported();
    if (object == null) {
      ownBlocks.load(id, offset, length, into);
      return;
    }
    try {
      read(object, id.index() * ChunkLayout.BLOCK_BYTES + offset, into);
    } catch (ObjectStoreException e) {
      throw Thread.currentThread().isInterrupted() ? e : explained(id.slice(), object, e);
    }
    for (ByteBuffer filled : into) {
      filled.position(filled.limit());
    }
  }

  /**
   * Reads a range of an imported object. If the failure may be due to outdated settings, the read
   * is retried with the current ones, because the source may have been added, changed or moved
   * since the last heartbeat.
   */
  private void read(ImportedObject object, int sliceOffset, List<ByteBuffer> into)
      throws IOException {
    ImportSource used = sourceOf(object);
    try {
      sources.read(object, sliceOffset, into);
    } catch (ObjectStoreException e) {
      boolean mayBeOutdated = used == null || e.kind() == Kind.ACCESS_DENIED || isStale(e);
      if (!mayBeOutdated || !hasChanged(object, used)) {
        throw e;
      }
      sources.read(object, sliceOffset, into);
    }
  }

  /**
   * Refetches the file system's settings if necessary, and returns whether the source differs from
   * the one that a failed read has used. The method is synchronized, so that reads that fail
   * together share the request that finds the change.
   */
  private synchronized boolean hasChanged(ImportedObject object, @Nullable ImportSource used)
      throws ErrorCodeException {
    if (Objects.equals(sourceOf(object), used)) {
      meta.refreshFileSystem();
    }
    return !Objects.equals(sourceOf(object), used);
  }

  private @Nullable ImportSource sourceOf(ImportedObject object) {
    return ImportSources.find(meta.fileSystem(), object.getSource()).orElse(null);
  }

  private ImportedReadException explained(
      long slice, ImportedObject object, ObjectStoreException failure) {
    ImportSource source = sourceOf(object);
    String message =
        source == null ? String.valueOf(failure.getMessage()) : describe(source, object, failure);
    return new ImportedReadException(
        slice, isStale(failure), TerminalEscaper.escape(message), failure);
  }

  private static boolean isStale(ObjectStoreException failure) {
    return failure.kind() == Kind.CHANGED
        || failure.kind() == Kind.NOT_FOUND
        || failure.kind() == Kind.NO_SUCH_BUCKET;
  }

  private String describe(ImportSource source, ImportedObject object, ObjectStoreException why) {
    String url = ImportSources.url(source) + object.getKey();
    // Only the object's own directory is named: the imported tree may have been moved or split.
    String directory =
        ImportSources.url(source)
            + object.getKey().substring(0, object.getKey().lastIndexOf('/') + 1);
    String refresh = "curvefs import " + ShellQuoter.quote(directory) + " DIRECTORY";
    return switch (why.kind()) {
      case CHANGED ->
          "%s has changed since it was imported: run `%s` on the file's directory to refresh it"
              .formatted(url, refresh);
      case NOT_FOUND ->
          ("%s was deleted after it was imported: restore the object, or run `%s --delete` on the"
                  + " file's directory to remove the file")
              .formatted(url, refresh);
      case NO_SUCH_BUCKET ->
          "the bucket of %s was deleted after the import: restore it, move the source to a copy with `curvefs source set --new-bucket`, or remove the file"
              .formatted(url);
      case ACCESS_DENIED ->
          "cannot read %s: %s; `curvefs source set %s %s` replaces the source's keys"
              .formatted(
                  url,
                  why.getMessage(),
                  meta.fileSystem().getName(),
                  ShellQuoter.quote(ImportSources.url(source)));
      case ARCHIVED, UNREACHABLE, OVERLOADED, CORRUPT, REJECTED, FULL, OVER_QUOTA ->
          "cannot read %s: %s".formatted(url, why.getMessage());
    };
  }
}
