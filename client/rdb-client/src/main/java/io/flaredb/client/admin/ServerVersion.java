package io.flaredb.client.admin;

/**
 * The release that a store or a member of the placement driver runs.
 *
 * @param software for example "0.1.0", or an empty string if the process does not report it
 * @param maxClusterVersion the highest {@linkplain ClusterSettings#clusterVersion cluster version}
 *     that the process supports; at least 1
 */
public record ServerVersion(String software, int maxClusterVersion) {}
