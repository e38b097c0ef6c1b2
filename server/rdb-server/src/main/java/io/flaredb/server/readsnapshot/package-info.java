/** Opens, renews and reads consistent snapshots across regions. These are not Raft snapshots. */
@NullMarked
package io.flaredb.server.readsnapshot;

import org.jspecify.annotations.NullMarked;
