/**
 * Changes the users, roles and tokens on the placement driver's leader, and pushes each new policy
 * to the other processes. Start at {@link io.flaredb.pd.policy.PolicyAdmin}.
 */
@NullMarked
package io.flaredb.pd.policy;

import org.jspecify.annotations.NullMarked;
