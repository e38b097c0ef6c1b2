# A pod in which `kubectl exec flaredb-admin -- flaredb ...` runs commands as the user root. It requires
# the secret flaredb-root. Delete the pod and the secret when you no longer need them.
apiVersion: v1
kind: Pod
metadata:
  name: flaredb-admin
  labels:
    app.kubernetes.io/name: flaredb-admin
spec:
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: flaredb
      image: flaredb:0.1.0-SNAPSHOT
      command: [sleep, infinity]
      env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: DOMAIN
          value: flaredb.$(POD_NAMESPACE).svc
        - name: FLAREDB_ENDPOINTS
          value: flaredb-0.$(DOMAIN):2379,flaredb-1.$(DOMAIN):2379,flaredb-2.$(DOMAIN):2379
        - name: FLAREDB_TLS_CA
          value: /etc/flaredb/admin/ca.crt
        - name: FLAREDB_TLS_CERT
          value: /etc/flaredb/admin/tls.crt
        - name: FLAREDB_TLS_KEY
          value: /etc/flaredb/admin/tls.key
      resources:
        requests:
          cpu: 100m
          memory: 128Mi
        limits:
          memory: 1Gi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: tls
          mountPath: /etc/flaredb/admin
          readOnly: true
  volumes:
    - name: tls
      secret:
        secretName: flaredb-root
        defaultMode: 0440
