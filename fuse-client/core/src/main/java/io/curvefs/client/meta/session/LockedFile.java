package io.curvefs.client.meta.session;

import java.util.List;

/**
 * The locks that earlier workers have left on one file. Its fence is already set.
 *
 * @param claims oldest first
 */
public record LockedFile(List<HeldFileLocks> claims, FileLockRecord saved) {}
