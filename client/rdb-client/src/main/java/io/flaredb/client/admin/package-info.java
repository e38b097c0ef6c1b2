/**
 * Public API for inspecting and administering a cluster: stores, regions, replicas and consistency
 * checks. All types are thread-safe.
 */
@NullMarked
package io.flaredb.client.admin;

import org.jspecify.annotations.NullMarked;
