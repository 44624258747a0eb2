/**
 * The write-back journal, which keeps written data on a local disk from its fsync until it is
 * uploaded and committed. Works with blocks and inodes; must not depend on the object store, the
 * metaservers or open files.
 */
@NullMarked
package io.curvefs.client.file.writeback.journal;

import org.jspecify.annotations.NullMarked;
