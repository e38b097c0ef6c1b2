/**
 * Tests of how FlareDB works with its JVM: heap sizing, the class cache, Flight Recorder, and older
 * versions of Java and of the client's dependencies.
 */
@NullMarked
package io.flaredb.it.jvm;

import org.jspecify.annotations.NullMarked;
