/**
 * The VFS's interface to file data, independent of the storage backend, and the code that the
 * backends share: write buffering and access pattern tracking. Must not depend on objects, volumes,
 * directory entries or FUSE.
 */
@NullMarked
package io.curvefs.client.content;

import org.jspecify.annotations.NullMarked;
