/** Compares stored data with the metadata, and cleans it up. */
@NullMarked
package io.curvefs.admin.check;

import org.jspecify.annotations.NullMarked;
