/** Online backups of a whole cluster, and their restore into an empty one. */
@NullMarked
package io.flaredb.client.backup;

import org.jspecify.annotations.NullMarked;
