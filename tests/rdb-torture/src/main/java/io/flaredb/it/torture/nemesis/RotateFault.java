package io.flaredb.it.torture.nemesis;

import io.flaredb.it.torture.cluster.TortureCluster;
import java.util.random.RandomGenerator;

/**
 * Replaces the CA, all certificates and the workload's token, and then invalidates the old ones.
 */
final class RotateFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) {
        cluster.credentials().renewCertificates();
        boolean revoked = cluster.credentials().rotateToken(cluster.operator().auth());
        return new Injection(
                "replaced the CA and all certificates" + (revoked ? ", and revoked the token" : ""),
                true);
    }

    @Override
    public void heal(TortureCluster cluster) {
        cluster.credentials().removeOldCas();
    }
}
