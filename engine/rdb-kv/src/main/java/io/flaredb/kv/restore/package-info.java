/** The replicated state of a region during the restore of a backup. */
@NullMarked
package io.flaredb.kv.restore;

import org.jspecify.annotations.NullMarked;
