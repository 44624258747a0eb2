package io.curvefs.hadoop;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.util.Objects.requireNonNull;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.UserPrincipalLookupService;
import java.security.Principal;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.BufferedFSInputStream;
import org.apache.hadoop.fs.CommonPathCapabilities;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FSInputStream;
import org.apache.hadoop.fs.FileAlreadyExistsException;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.FsStatus;
import org.apache.hadoop.fs.Options;
import org.apache.hadoop.fs.ParentNotDirectoryException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.util.Progressable;
import org.jspecify.annotations.Nullable;

/**
 * Serves {@code curvefs://NAME/path} through a mount of that file system on this host. Thread-safe.
 */
public final class CurvefsFileSystem extends FileSystem {
  static final String SCHEME = "curvefs";
  private static final long BLOCK_BYTES = 128L << 20;
  private static final int LINK_HOPS_MAX = 40;
  private static final int BUFFER_BYTES_MIN = 64 << 10;
  private static final String STATUS_ATTRIBUTES =
      "unix:size,isDirectory,lastModifiedTime,lastAccessTime,mode,owner,group";

  private URI uri = URI.create(SCHEME + ":///");
  private volatile Path workingDirectory = new Path("/");
  private PinnedMountCache mounts = new PinnedMountCache("", null);

  private interface Call<A, R> {
    R apply(A argument) throws IOException;
  }

  @Override
  public void initialize(URI location, Configuration conf) throws IOException {
    String name = location.getAuthority();
    if (name == null) {
      throw new IOException(location + " names no file system: use curvefs://NAME/path");
    }
    super.initialize(location, conf);
    setConf(conf);
    uri = URI.create(SCHEME + "://" + name);
    mounts = new PinnedMountCache(name, conf.getTrimmed(PinnedMounts.MOUNT_KEY + name));
    workingDirectory = makeQualified(new Path("/"));
  }

  /** Returns the path from the root of the file system, without any "..". */
  private java.nio.file.Path absolute(Path path) throws IOException {
    try {
      return Paths.get("/", makeQualified(path).toUri().getPath()).normalize();
    } catch (InvalidPathException e) {
      throw new IOException(e.getMessage() + ": run Java in a UTF-8 locale, such as C.UTF-8", e);
    }
  }

  private <R> R onMount(Path path, Path other, Call<PinnedMount, R> call) throws IOException {
    java.nio.file.Path first = absolute(path);
    java.nio.file.Path second = absolute(other);
    try (PinnedMounts pinned = mounts.acquire(first, second)) {
      try {
        return call.apply(
            pinned.find(first, second).orElseThrow(() -> pinned.notMounted(first, second)));
      } catch (FileSystemException e) {
        throw HadoopErrors.translate(
            e, uri.toString() + first + (path.equals(other) ? "" : " -> " + second));
      }
    }
  }

  private <R> R onPath(Path path, Call<java.nio.file.Path, R> call) throws IOException {
    return onMount(path, path, mount -> call.apply(mount.resolve(absolute(path))));
  }

  /** For Hadoop, a path below a file is just missing. */
  private <R> R onExisting(Path path, Call<java.nio.file.Path, R> call) throws IOException {
    try {
      return onPath(path, call);
    } catch (ParentNotDirectoryException e) {
      throw new FileNotFoundException(e.getMessage());
    }
  }

  private FileChannel openFile(Path path, StandardOpenOption access) throws IOException {
    return onExisting(
        path,
        file -> {
          if (Files.isDirectory(file)) {
            throw new FileNotFoundException(path + ": Is a directory");
          }
          return FileChannel.open(file, access);
        });
  }

  @Override
  public FSDataInputStream open(Path path, int bufferBytes) throws IOException {
    FSInputStream in = new CurvefsInputStream(openFile(path, StandardOpenOption.READ), statistics);
    return new FSDataInputStream(new BufferedFSInputStream(in, Math.max(bufferBytes, 1)));
  }

  @Override
  public FSDataOutputStream create(
      Path path,
      @Nullable FsPermission permission,
      boolean overwrite,
      int bufferBytes,
      short replication,
      long blockBytes,
      @Nullable Progressable progress)
      throws IOException {
    CreationMode mode = fileMode(permission);
    return onPath(
        path,
        file -> {
          mode.createParents(file);
          return output(mode.createFile(file, overwrite), bufferBytes);
        });
  }

  @Override
  public FSDataOutputStream createNonRecursive(
      Path path,
      @Nullable FsPermission permission,
      EnumSet<CreateFlag> flags,
      int bufferBytes,
      short replication,
      long blockBytes,
      @Nullable Progressable progress)
      throws IOException {
    boolean overwrite = flags.contains(CreateFlag.OVERWRITE);
    return onPath(
        path, file -> output(fileMode(permission).createFile(file, overwrite), bufferBytes));
  }

  private CreationMode fileMode(@Nullable FsPermission permission) {
    return new CreationMode(
        permission == null ? FsPermission.getFileDefault() : permission, getConf());
  }

  @Override
  public FSDataOutputStream append(Path path, int bufferBytes, @Nullable Progressable progress)
      throws IOException {
    return output(openFile(path, StandardOpenOption.APPEND), bufferBytes);
  }

  private FSDataOutputStream output(FileChannel channel, int bufferBytes) throws IOException {
    try {
      OutputStream out = new CurvefsOutputStream(channel, Math.max(bufferBytes, BUFFER_BYTES_MIN));
      return new FSDataOutputStream(out, statistics, DeferredInterrupt.during(channel::position));
    } catch (IOException e) {
      channel.close();
      throw e;
    }
  }

  @Override
  public boolean truncate(Path path, long length) throws IOException {
    try (FileChannel channel = openFile(path, StandardOpenOption.WRITE)) {
      if (length > channel.size()) {
        throw new IllegalArgumentException(path + " is shorter than " + length + " bytes");
      }
      channel.truncate(length);
      return true;
    }
  }

  @Override
  public boolean mkdirs(Path path, @Nullable FsPermission permission) throws IOException {
    CreationMode mode =
        new CreationMode(permission == null ? FsPermission.getDirDefault() : permission, getConf());
    return onPath(
        path,
        directory -> {
          mode.createDirectories(directory);
          return true;
        });
  }

  /** The inherited method changes the mode of an existing directory. */
  @Override
  @SuppressWarnings("deprecation") // FileContext calls it
  protected boolean primitiveMkdir(Path path, FsPermission permission) throws IOException {
    return mkdirs(path, permission);
  }

  /** Follows HDFS: moves into an existing directory, and never replaces a file. */
  @Override
  public boolean rename(Path source, Path target) throws IOException {
    Path to = onPath(target, Files::isDirectory) ? child(target, source.getName()) : target;
    try {
      if (absolute(to).startsWith(absolute(source))) {
        return absolute(to).equals(absolute(source)) && exists(source);
      }
      rename(source, to, Options.Rename.NONE);
      return true;
    } catch (FileNotFoundException | FileAlreadyExistsException | ParentNotDirectoryException e) {
      return false;
    }
  }

  @Override
  @SuppressWarnings("deprecation") // FileContext calls it
  protected void rename(Path source, Path target, Options.Rename... options) throws IOException {
    onMount(
        source,
        target,
        mount -> {
          java.nio.file.Path from = mount.resolve(absolute(source));
          java.nio.file.Path to = mount.resolve(absolute(target));
          if (Arrays.asList(options).contains(Options.Rename.OVERWRITE) && !from.equals(to)) {
            return Files.move(from, to, ATOMIC_MOVE);
          }
          ExclusiveRename.rename(from, to);
          return to;
        });
  }

  @Override
  public boolean delete(Path path, boolean recursive) throws IOException {
    java.nio.file.Path tree = absolute(path);
    if (tree.getNameCount() == 0 && (listStatus(path).length == 0 || recursive)) {
      return false; // as in HDFS
    }
    try {
      return onMount(
          path,
          path,
          mount -> {
            if (mount.hasMountPointIn(tree)) {
              throw new IOException("cannot delete " + path + ": it is or contains a mount point");
            }
            java.nio.file.Path file = mount.resolve(tree);
            return recursive ? RecursiveDelete.delete(file) : Files.deleteIfExists(file);
          });
    } catch (ParentNotDirectoryException e) {
      return false;
    }
  }

  static List<java.nio.file.Path> entries(java.nio.file.Path directory) throws IOException {
    List<java.nio.file.Path> entries = new ArrayList<>();
    try (DirectoryStream<java.nio.file.Path> stream = Files.newDirectoryStream(directory)) {
      stream.forEach(entries::add);
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    entries.sort(Comparator.naturalOrder());
    return entries;
  }

  @Override
  public FileStatus[] listStatus(Path path) throws IOException {
    return onExisting(
        path,
        file -> {
          FileStatus own = status(path, file);
          if (!own.isDirectory()) {
            return new FileStatus[] {own};
          }
          List<FileStatus> statuses = new ArrayList<>();
          for (java.nio.file.Path entry : entries(file)) {
            if (RecursiveDelete.isDeleted(entry)) {
              continue;
            }
            try {
              statuses.add(status(child(path, entry.getFileName().toString()), entry));
            } catch (NoSuchFileException e) {
              // It has just been removed, or is a dangling symbolic link.
            } catch (FileSystemException e) {
              // After an I/O error, the link's own length would make a reader stop early.
              if (!(e instanceof AccessDeniedException && Files.isSymbolicLink(entry))
                  && !isLinkLoop(entry)) {
                throw e;
              }
              statuses.add(
                  status(child(path, entry.getFileName().toString()), entry, NOFOLLOW_LINKS));
            }
          }
          return statuses.toArray(new FileStatus[0]);
        });
  }

  private static boolean isLinkLoop(java.nio.file.Path entry) throws IOException {
    java.nio.file.Path link = entry;
    for (int hops = 0; hops < LINK_HOPS_MAX && Files.isSymbolicLink(link); hops++) {
      link = link.resolveSibling(Files.readSymbolicLink(link));
    }
    return Files.isSymbolicLink(link);
  }

  /** Without the prefix, Hadoop would take a name with a colon for a URI. */
  private static Path child(Path directory, String name) {
    return new Path(directory, "./" + name);
  }

  @Override
  public FileStatus getFileStatus(Path path) throws IOException {
    return onExisting(path, file -> status(path, file));
  }

  private FileStatus status(Path path, java.nio.file.Path file, LinkOption... links)
      throws IOException {
    Map<String, Object> stat = Files.readAttributes(file, STATUS_ATTRIBUTES, links);
    boolean isDirectory = (boolean) requireNonNull(stat.get("isDirectory"));
    return new FileStatus(
        isDirectory ? 0 : (long) requireNonNull(stat.get("size")),
        isDirectory,
        1,
        BLOCK_BYTES,
        ((FileTime) requireNonNull(stat.get("lastModifiedTime"))).toMillis(),
        ((FileTime) requireNonNull(stat.get("lastAccessTime"))).toMillis(),
        new FsPermission((short) ((int) requireNonNull(stat.get("mode")) & 01777)),
        ((Principal) requireNonNull(stat.get("owner"))).getName(),
        ((Principal) requireNonNull(stat.get("group"))).getName(),
        makeQualified(path));
  }

  @Override
  public void setPermission(Path path, FsPermission permission) throws IOException {
    onExisting(
        path,
        file -> {
          CreationMode.chmod(file, permission.toShort());
          return file;
        });
  }

  @Override
  public void setOwner(Path path, @Nullable String user, @Nullable String group)
      throws IOException {
    onExisting(
        path,
        file -> {
          UserPrincipalLookupService names = file.getFileSystem().getUserPrincipalLookupService();
          if (group != null) {
            Files.setAttribute(file, "posix:group", names.lookupPrincipalByGroupName(group));
          }
          return user == null ? file : Files.setOwner(file, names.lookupPrincipalByName(user));
        });
  }

  @Override
  public void setTimes(Path path, long modified, long accessed) throws IOException {
    onExisting(
        path,
        file -> {
          Files.getFileAttributeView(file, PosixFileAttributeView.class)
              .setTimes(
                  modified < 0 ? null : FileTime.fromMillis(modified),
                  accessed < 0 ? null : FileTime.fromMillis(accessed),
                  null);
          return file;
        });
  }

  @Override
  public FsStatus getStatus(@Nullable Path path) throws IOException {
    return onExisting(
        path == null ? workingDirectory : path,
        file -> {
          long total = file.toFile().getTotalSpace();
          long free = file.toFile().getUsableSpace();
          return new FsStatus(total, total - free, free);
        });
  }

  @Override
  public boolean hasPathCapability(Path path, String capability) throws IOException {
    return super.hasPathCapability(path, capability)
        || Arrays.asList(
                CommonPathCapabilities.FS_APPEND,
                CommonPathCapabilities.FS_PERMISSIONS,
                CommonPathCapabilities.FS_TRUNCATE)
            .contains(capability);
  }

  @Override
  @SuppressWarnings("deprecation") // its replacement calls it
  public long getDefaultBlockSize() {
    return BLOCK_BYTES;
  }

  /** There are no delegation tokens, and the name must not be resolved as a host. */
  @Override
  public @Nullable String getCanonicalServiceName() {
    return null;
  }

  @Override
  public String getScheme() {
    return SCHEME;
  }

  @Override
  public URI getUri() {
    return uri;
  }

  @Override
  public Path getWorkingDirectory() {
    return workingDirectory;
  }

  @Override
  public void setWorkingDirectory(Path directory) {
    workingDirectory = makeQualified(directory);
  }

  @Override
  public void close() throws IOException {
    super.close();
    mounts.clear();
  }
}
