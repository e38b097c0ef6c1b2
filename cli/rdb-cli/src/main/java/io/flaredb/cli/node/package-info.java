/**
 * The {@code node} and {@code init} commands, which run and initialize a cluster of identical
 * processes.
 */
@NullMarked
package io.flaredb.cli.node;

import org.jspecify.annotations.NullMarked;
