# A three-node FlareDB cluster with TLS. It requires the secret flaredb-node; see
# docs/how-to/deploy-containers.md.

# Gives each pod the stable name flaredb-N.flaredb.NAMESPACE.svc.
apiVersion: v1
kind: Service
metadata:
  name: flaredb
  labels:
    app.kubernetes.io/name: flaredb
spec:
  clusterIP: None
  # The nodes must reach each other to become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: flaredb
  ports:
    - name: grpc
      port: 2379
    - name: https
      port: 20180
---
# A region needs two of its three replicas, so an eviction may stop only one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flaredb
  labels:
    app.kubernetes.io/name: flaredb
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: flaredb
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flaredb
  labels:
    app.kubernetes.io/name: flaredb
spec:
  serviceName: flaredb
  replicas: 3
  # No node is ready before a majority runs, so the pods must start together. Updates still restart
  # one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 15
  selector:
    matchLabels:
      app.kubernetes.io/name: flaredb
  template:
    metadata:
      labels:
        app.kubernetes.io/name: flaredb
    spec:
      # A graceful shutdown transfers leadership and takes at most one minute.
      terminationGracePeriodSeconds: 90
      automountServiceAccountToken: false
      # Service links are variables such as FLAREDB_HTTP_PORT, which share the prefix of FlareDB's own.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Spreads the pods across machines. A test cluster with one machine still runs all three.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: flaredb
      containers:
        - name: flaredb
          image: flaredb:0.1.0-SNAPSHOT
          args:
            - node
            - --data-dir=/var/lib/flaredb/data
            - --listen-addr=0.0.0.0:2379
            - --advertise-addr=$(POD_NAME).$(DOMAIN):2379
            - --join=flaredb-0.$(DOMAIN):2379,flaredb-1.$(DOMAIN):2379,flaredb-2.$(DOMAIN):2379
            - --http-addr=0.0.0.0:20180
            - --tls-ca=/etc/flaredb/tls/ca.crt
            - --tls-cert=/etc/flaredb/tls/tls.crt
            - --tls-key=/etc/flaredb/tls/tls.key
            - --log-format=json
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: DOMAIN
              value: flaredb.$(POD_NAMESPACE).svc
          ports:
            - name: grpc
              containerPort: 2379
            - name: https
              containerPort: 20180
          # /livez does not depend on other nodes, so a loss of quorum restarts no pod.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # There is no CPU limit, because throttling delays Raft heartbeats.
          resources:
            requests:
              cpu: "1"
              memory: 4Gi
            limits:
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/flaredb
            # Do not use subPath: Kubernetes would not deliver renewed certificates.
            - name: tls
              mountPath: /etc/flaredb/tls
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tls
          secret:
            secretName: flaredb-node
            defaultMode: 0440
        - name: tmp
          emptyDir:
            sizeLimit: 256Mi
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
