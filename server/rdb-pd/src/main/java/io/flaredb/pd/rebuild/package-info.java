/**
 * Rebuilds a lost placement driver from the reports of the stores, and stops the members of the one
 * that it replaces.
 */
@NullMarked
package io.flaredb.pd.rebuild;

import org.jspecify.annotations.NullMarked;
