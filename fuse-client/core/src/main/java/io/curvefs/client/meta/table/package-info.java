/**
 * Stores millions of small records in few byte arrays, and limits their total size. Does not know
 * what the records mean.
 */
@NullMarked
package io.curvefs.client.meta.table;

import org.jspecify.annotations.NullMarked;
