/**
 * Background work of a group's leader: orphan removal, garbage collection, compaction and the
 * upload of inline blocks. Accesses the object store.
 */
@NullMarked
package io.curvefs.metaserver.gc;

import org.jspecify.annotations.NullMarked;
