package io.curvefs.cli.inspect;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.quota.AbstractQuotaCommand;
import io.curvefs.cli.support.FileSystemOption;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/**
 * A command that takes either a file system name and a path within it, or a path in a mount on this
 * host.
 */
public abstract class PathArgumentCommand extends MetaServerRequestCommand
    implements FileSystemOption.FirstArgument {
  @Parameters(
      index = "0",
      paramLabel = "NAME|PATH",
      description = "A file system name, or (as the only argument) a path in a mount on this host.")
  String first;

  @Option(names = "--json", description = "Print JSON.")
  public boolean json;

  @Spec private CommandSpec spec;

  /** Null if the argument is a file system name. */
  private @Nullable MountedPath mounted;

  /**
   * A path in a mount on this host.
   *
   * @param path has no symbolic links before its last component
   */
  public record MountedPath(MountTable.MountEntry mount, Path path) {
    InodeId inode(Path at) throws IOException {
      return new InodeId((Long) Files.getAttribute(at, "unix:ino", LinkOption.NOFOLLOW_LINKS));
    }
  }

  /**
   * Treats the only argument as a path if it leads into a mount, and otherwise as a file system
   * name.
   *
   * @param followsLink whether to follow a final symbolic link inside a mount
   * @return null if the argument is a name
   */
  @CanIgnoreReturnValue
  public @Nullable MountedPath detectMount(boolean followsLink) throws IOException {
    Path typed = FileNameCodec.path(first);

    if (!(isPath(first) || Files.exists(typed, LinkOption.NOFOLLOW_LINKS))) {
      return null;
    }
    Path real = followsLink ? typed.toRealPath() : resolveWithoutFollowing(typed);
    Optional<MountTable.MountEntry> mount = MountTable.containing(real);
    if (mount.isEmpty() && isPath(first)) {
      throw new IOException(
          ("%s is not in a CurveFS mount: for a path within a file system, use 'curvefs %s"
                  + " NAME PATH'")
              .formatted(first, spec.name()));
    }
    mounted = mount.map(entry -> new MountedPath(entry, real)).orElse(null);
    return mounted;
  }

  /**
   * Resolves the path. A final symbolic link is not followed inside a mount, but is followed
   * elsewhere, since it may point into one.
   */
  private static Path resolveWithoutFollowing(Path typed) throws IOException {
    Path parent = typed.toAbsolutePath().getParent();
    return parent != null
            && Files.isSymbolicLink(typed)
            && MountTable.containing(parent.toRealPath()).isPresent()
        ? parent.toRealPath().resolve(typed.getFileName())
        : typed.toRealPath();
  }

  /** Returns the mount's metaservers, unless {@code --meta} is given. */
  @Override
  public List<HostPort> metaservers() {
    return mounted == null || spec.commandLine().getParseResult().hasMatchedOption("--meta")
        ? super.metaservers()
        : MountSourceAddress.parse(mounted.mount.source()).servers();
  }

  @Override
  public String targetFileSystem() {
    return fileSystem();
  }

  public String fileSystem() {
    return mounted == null ? first : MountSourceAddress.parse(mounted.mount.source()).fileSystem();
  }

  /**
   * Looks up the inode that the arguments refer to.
   *
   * @param path a path within the named file system; null for its root
   */
  public Inode find(UncachedMetadataReader reads, @Nullable String path) throws IOException {
    try {
      return mounted != null
          ? reads.inode(mounted.inode(mounted.path))
          : reads.find(FileNameCodec.byteString(path == null ? "/" : path));
    } catch (ErrorCodeException e) {
      if (!List.of(ErrorCode.ENOENT, ErrorCode.ENOTDIR, ErrorCode.ESTALE).contains(e.errorCode())) {
        throw e;
      }
      throw new IOException(
          mounted != null
              ? "%s no longer exists in '%s'".formatted(first, fileSystem())
              : ("'%s' has no %s: paths are relative to the root of the file system, not of this"
                      + " host, and symbolic links are not followed")
                  .formatted(first, path),
          e);
    }
  }

  /** Formats the path given to {@link #find} for output. */
  public String displayPath(@Nullable String path) {
    return mounted != null ? first : AbstractQuotaCommand.displayPath(path == null ? "/" : path);
  }
}
