/**
 * The stored form of a key space, and etcd's rules for reading and changing its keys. Unless it is
 * thread-safe, each object belongs to the thread of one request.
 */
@NullMarked
package io.flaredb.etcd.mvcc;

import org.jspecify.annotations.NullMarked;
