/** Lists our own classes for the class data sharing archive. It knows them only as jar entries. */
@NullMarked
package io.curvefs.cli.classlist;

import org.jspecify.annotations.NullMarked;
