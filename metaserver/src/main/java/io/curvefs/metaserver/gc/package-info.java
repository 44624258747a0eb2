/**
 * Background work of a group's leader: orphan removal, garbage collection and compaction. Accesses
 * the object store.
 */
@NullMarked
package io.curvefs.metaserver.gc;

import org.jspecify.annotations.NullMarked;
