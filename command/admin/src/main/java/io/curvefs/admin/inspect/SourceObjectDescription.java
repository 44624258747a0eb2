package io.curvefs.admin.inspect;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.slice.ImportSources;
import org.jspecify.annotations.Nullable;

/**
 * One version of an imported object, for command output.
 *
 * @param source null if the file system no longer has the object's source
 */
public record SourceObjectDescription(@Nullable ImportSource source, ImportedObject object) {
  public static SourceObjectDescription of(FileSystem fileSystem, ImportedObject object) {
    return new SourceObjectDescription(
        ImportSources.find(fileSystem, object.getSource()).orElse(null), object);
  }

  /** Returns {@code s3://bucket/key}, not escaped. */
  public String url() {
    return (source == null ? "(removed source)/" : ImportSources.url(source)) + object.getKey();
  }

  public JsonObject toJson() {
    JsonObject described = new JsonObject().with("url", url());
    if (source != null) {
      described.put("endpoint", source.getStore().getEndpoint());
    }
    return described
        .with("size_bytes", object.getSize())
        .with("etag", object.getEtag())
        .withIf(!object.getVersionId().isEmpty(), "version_id", object.getVersionId());
  }

  /** Formats the object for a terminal. */
  @Override
  public String toString() {
    String endpoint = source == null ? "" : source.getStore().getEndpoint();
    return TerminalEscaper.escape(
        url()
            + (endpoint.isEmpty() ? "" : " at " + endpoint)
            + ", ETag "
            + object.getEtag()
            + (object.getVersionId().isEmpty() ? "" : ", version " + object.getVersionId()));
  }
}
