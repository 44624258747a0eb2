package io.curvefs.cache;

import java.nio.file.Path;

/**
 * A plain file on a local disk with exactly the contents of a cached file. It may be deleted at any
 * time; open descriptors remain readable.
 *
 * @param path location of the copy
 * @param length expected length; another process may have replaced the file with a longer one
 */
public record CachedPlainFile(Path path, long length) {}
