/** The jobs of {@code curvefs writeback}. They read metadata, and never a journal itself. */
@NullMarked
package io.curvefs.client.tree.writeback;

import org.jspecify.annotations.NullMarked;
