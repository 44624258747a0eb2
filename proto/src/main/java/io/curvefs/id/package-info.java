/** Typed identifiers. Independent of storage, wire formats and policy. */
@NullMarked
package io.curvefs.id;

import org.jspecify.annotations.NullMarked;
