#!/usr/bin/env bash
# Creates or renews the certificates of a Helm release, and stores them in the Secrets RELEASE-node and
# RELEASE-root of kubectl's current cluster.
#
#   deploy/helm/create-secrets.sh NAMESPACE RELEASE DIRECTORY [HOST...]
#
# DIRECTORY holds the CA, which is created if it is missing. The CA's key never enters the cluster.
# Each HOST is an additional name for the node certificate, such as that of a load balancer.
set -eu -o pipefail

[ $# -ge 3 ] || {
    echo "usage: $0 NAMESPACE RELEASE DIRECTORY [HOST...]" >&2
    exit 2
}
namespace=$1 release=$2 directory=$3
shift 3
flaredb=$(command -v flaredb || echo "$(dirname "$0")/../../bin/flaredb")

kubectl get namespace "$namespace" >/dev/null
if [ ! -f "$directory/ca.crt" ]; then
    # The nodes would lose contact with each other while they switch to an unrelated CA.
    existing=$(kubectl --namespace "$namespace" get secret "$release-node" --ignore-not-found --output name)
    [ -z "$existing" ] || {
        echo "create-secrets: $existing exists, but $directory has no ca.crt; name the directory of its CA" >&2
        exit 1
    }
    "$flaredb" cert create-ca --dir "$directory"
fi
"$flaredb" cert create-node "*.$release.$namespace.svc" "$release-client.$namespace.svc" "$@" \
    --dir "$directory" --overwrite
"$flaredb" cert create-client root --dir "$directory" --overwrite

# A client-side apply would copy the private key into an annotation.
store() {
    kubectl --namespace "$namespace" create secret generic "$1" --dry-run=client --output yaml \
        --from-file "ca.crt=$directory/ca.crt" \
        --from-file "tls.crt=$directory/$2.crt" --from-file "tls.key=$directory/$2.key" |
        kubectl apply --server-side --filename -
}
store "$release-node" node
store "$release-root" client.root
