/** What the commands have in common that run as tree jobs in a mount. */
@NullMarked
package io.curvefs.cli.tree;

import org.jspecify.annotations.NullMarked;
