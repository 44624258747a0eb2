package io.curvefs.client.tree.writeback;

import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectorySettings;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.WritebackMode;
import io.curvefs.proto.WritebackResult;
import io.curvefs.proto.WritebackSetting;
import java.io.IOException;

/** Enables or disables write-back for a directory, for a caller who could change its mode. */
public record ChooseWritebackJob(TreeServices mount, WritebackMode mode, boolean enabled)
    implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    NamespaceClient namespace = mount.namespace();
    Attributes directory = namespace.freshAttributes(job.directory());
    if (!directory.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (!job.caller().owns(directory.uid())) {
      throw new ErrorCodeException(
          ErrorCode.EPERM, "permission denied: only the directory's owner or root can change this");
    }
    if (mount.meta().fileSystem().hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP, "write-back needs a file system in a bucket, not on volumes");
    }
    // Undoing an enable leaves no setting, so a later enable of an ancestor applies here too.
    InodeExtras.Builder setting = InodeExtras.newBuilder();
    if (enabled || isInherited(directory)) {
      setting.setWriteback(enabled);
    }
    namespace.setAttributes(
        SetAttributes.newBuilder().setInode(directory.id().value()).setWriteback(setting));
    mount.invalidateKernelAttributes(directory.id());
    // The change has recalled all leases. Attributes that are cached without one must expire.
    job.pause(MetaOptions.DEFAULTS.attributeTimeout());
    job.sendResult(
        WritebackResult.newBuilder()
            .setSetting(WritebackSetting.newBuilder().setEnabled(enabled).setMode(mode))
            .build());
  }

  private boolean isInherited(Attributes directory) throws ErrorCodeException {
    return !directory.id().equals(InodeId.ROOT)
        && DirectorySettings.usesWriteback(
            new InodeId(directory.parent()), mount.namespace()::freshAttributes);
  }
}
