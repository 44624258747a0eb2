package io.curvefs.objectstore.s3.credentials;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.profiles.ProfileFileLocation;
import software.amazon.awssdk.profiles.ProfileFileSystemSetting;

/**
 * The config or the credentials file of the {@code aws} command, read in its {@link AwsFileSyntax}.
 * The SDK's own clients for STS and SSO cannot be given the result, and fail on a file that the SDK
 * cannot parse. For them, the system property with the file's path then names a substitute.
 * Thread-safe.
 */
public final class AwsProfileFile {
  public static final AwsProfileFile CONFIG = new AwsProfileFile(ProfileFile.Type.CONFIGURATION);
  public static final AwsProfileFile CREDENTIALS = new AwsProfileFile(ProfileFile.Type.CREDENTIALS);

  private static final Duration RELOAD_INTERVAL = Duration.ofSeconds(1);

  /** A path that cannot exist, which the SDK treats as an empty file. */
  private static final String NO_FILE = "/dev/null/none";

  private record Parsed(Path path, String text, ProfileFile profiles) {}

  private final ProfileFile.Type type;

  /** Never closed, because the SDK may be about to open an earlier one. */
  @GuardedBy("this")
  private final List<FileChannel> copies = new ArrayList<>();

  @GuardedBy("this")
  private @Nullable Parsed last;

  @GuardedBy("this")
  private @Nullable String substitute;

  private AwsProfileFile(ProfileFile.Type type) {
    this.type = type;
  }

  /**
   * Reads both files. A missing or unreadable one counts as empty.
   *
   * @throws AwsProfileException if one is malformed
   */
  public static ProfileFile readBoth() {
    return ProfileFile.aggregator().addFile(CREDENTIALS.read()).addFile(CONFIG.read()).build();
  }

  /** Returns a supplier of {@link #readBoth} that follows changes and is cheap to call. */
  static Supplier<ProfileFile> reloading() {
    return new Supplier<>() {
      private volatile @Nullable ProfileFile current;
      private volatile long readAt;

      @Override
      public ProfileFile get() {
        ProfileFile files = current;
        long now = System.nanoTime();
        if (files == null || now - readAt >= RELOAD_INTERVAL.toNanos()) {
          readAt = now;
          files = readBoth();
          current = files;
        }
        return files;
      }
    };
  }

  /** Returns the system property that overrides the path. */
  public String property() {
    return type == ProfileFile.Type.CONFIGURATION
        ? ProfileFileSystemSetting.AWS_CONFIG_FILE.property()
        : ProfileFileSystemSetting.AWS_SHARED_CREDENTIALS_FILE.property();
  }

  /** Returns the path of the user's file, never that of a substitute. */
  public synchronized Path path() {
    if (last != null && isSubstituted()) {
      return last.path;
    }
    return type == ProfileFile.Type.CONFIGURATION
        ? ProfileFileLocation.configurationFilePath()
        : ProfileFileLocation.credentialsFilePath();
  }

  private synchronized boolean isSubstituted() {
    return substitute != null && substitute.equals(System.getProperty(property()));
  }

  private ProfileFile read() {
    Path path = path();
    try {
      boolean isReadable = Files.isRegularFile(path) && Files.isReadable(path);
      return parse(
          path, isReadable ? new String(Files.readAllBytes(path), StandardCharsets.UTF_8) : "");
    } catch (IOException e) {
      throw new AwsProfileException("cannot read " + path + ": " + e);
    }
  }

  private synchronized ProfileFile parse(Path path, String text) {
    if (last != null && last.path.equals(path) && last.text.equals(text)) {
      return last.profiles;
    }
    String normalized = AwsFileSyntax.normalize(text, path, type);
    ProfileFile profiles =
        parseWithSdk(CredentialProcessTimeout.addTo(normalized, CredentialProcessTimeout.SECONDS));
    last = new Parsed(path, text, profiles);
    if (isSubstituted() || !isAcceptedBySdk(text)) {
      // Those clients need settings such as endpoints, but no credentials.
      substitute = type == ProfileFile.Type.CONFIGURATION ? unnamedCopy(normalized) : NO_FILE;
      System.setProperty(property(), substitute);
    }
    return profiles;
  }

  private ProfileFile parseWithSdk(String text) {
    return ProfileFile.builder().type(type).content(text).build();
  }

  private boolean isAcceptedBySdk(String text) {
    try {
      parseWithSdk(text);
      return true;
    } catch (IllegalArgumentException e) {
      return false;
    }
  }

  /** Returns the path of a copy that ends with this process, or {@link #NO_FILE} without space. */
  private synchronized String unnamedCopy(String text) {
    try {
      Path file = Files.createTempFile("curvefs-aws-", "").toRealPath();
      try {
        copies.add(FileChannel.open(Files.writeString(file, text)));
        for (Path descriptor : LocalFiles.list(Path.of("/proc/self/fd"))) {
          if (leadsTo(descriptor, file)) {
            return descriptor.toString();
          }
        }
        return NO_FILE;
      } finally {
        Files.delete(file);
      }
    } catch (IOException e) {
      return NO_FILE;
    }
  }

  private static boolean leadsTo(Path descriptor, Path file) throws IOException {
    try {
      return Files.readSymbolicLink(descriptor).equals(file);
    } catch (NoSuchFileException e) { // closed since the listing
      return false;
    }
  }
}
