package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;

/** The ID of the cluster that this placement driver serves, a random positive number. */
record ClusterId(long value) {
    /**
     * Checks the cluster ID of a request. 0 disables the check.
     *
     * @throws PlacementDriverException.WrongCluster if it is not this cluster's ID
     */
    void require(long requestClusterId) {
        if (requestClusterId != 0 && requestClusterId != value) {
            throw new PlacementDriverException.WrongCluster(
                    "the request is for cluster %s, this placement driver serves cluster %s"
                            .formatted(
                                    Long.toUnsignedString(requestClusterId),
                                    Long.toUnsignedString(value)));
        }
    }
}
