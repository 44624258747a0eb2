package io.curvefs.client.tree.trash;

import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectorySettings;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ChooseTrashRetention;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.TrashRetention;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Reports the trash's retention for the caller's files in a directory. Root gets that of the
 * directory's owner.
 *
 * @param choice unless it is null, it is set first, for a caller who could change the directory's
 *     mode
 */
public record TrashRetentionJob(TreeServices mount, @Nullable ChooseTrashRetention choice)
    implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    NamespaceClient namespace = mount.namespace();
    Attributes directory = namespace.freshAttributes(job.directory());
    if (!directory.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    TrashRetention.Builder result =
        TrashRetention.newBuilder()
            .setFileSystemSeconds(mount.meta().latestFileSystem().getTrashSeconds());
    if (choice != null) {
      directory = set(job, directory, choice);
    }
    int uid = job.caller().owns(directory.uid()) ? directory.uid() : job.caller().uid();
    DirectorySettings.withTrashRetention(job.directory(), uid, namespace::freshAttributes)
        .ifPresent(
            found ->
                result
                    .setDirectorySeconds(found.extras().getTrashSeconds())
                    .setInherited(!found.id().equals(job.directory()))
                    .setDirectoryUid(found.uid()));
    job.sendResult(result.build());
  }

  private Attributes set(TreeJobContext job, Attributes directory, ChooseTrashRetention chosen)
      throws ErrorCodeException {
    if (!job.caller().owns(directory.uid())) {
      throw new ErrorCodeException(
          ErrorCode.EPERM, "permission denied: only the directory's owner or root can change this");
    }
    if (mount.meta().routing().getFormatVersion() <= FormatVersion.PREVIOUS) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "the cluster still has the format of release 0.9: ask your administrator to finish the"
              + " upgrade; see 'curvefs cluster format-version'");
    }
    InodeExtras.Builder setting = InodeExtras.newBuilder();
    if (chosen.hasSeconds()) {
      if (chosen.getSeconds() < 0) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      setting.setTrashSeconds(chosen.getSeconds());
    }
    Attributes changed =
        mount
            .namespace()
            .setAttributes(
                SetAttributes.newBuilder()
                    .setInode(directory.id().value())
                    .setTrashRetention(setting));
    mount.invalidateKernelAttributes(directory.id());
    // The change has recalled all leases. Attributes that are cached without one must expire.
    job.pause(MetaOptions.DEFAULTS.attributeTimeout());
    return changed;
  }
}
