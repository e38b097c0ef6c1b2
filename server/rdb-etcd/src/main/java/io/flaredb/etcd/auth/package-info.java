/** The users, roles, passwords and tokens of etcd's authentication. */
@NullMarked
package io.flaredb.etcd.auth;

import org.jspecify.annotations.NullMarked;
