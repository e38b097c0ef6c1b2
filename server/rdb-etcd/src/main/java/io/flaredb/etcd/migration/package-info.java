/** Copies the data of etcd into a key space. It runs in the command line, on the calling thread. */
@NullMarked
package io.flaredb.etcd.migration;

import org.jspecify.annotations.NullMarked;
