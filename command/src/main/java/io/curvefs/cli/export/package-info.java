/**
 * {@code curvefs export}: writes a tree to a bucket as one plain object per file.
 *
 * <p>Reads the files through the mount, with the user's own permissions. Must not depend on how a
 * file system stores their data.
 */
@NullMarked
package io.curvefs.cli.export;

import org.jspecify.annotations.NullMarked;
