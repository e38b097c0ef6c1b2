{{- $labels := include "flaredb.labels" (list . "node") -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "flaredb.name" . }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ include "flaredb.name" . }}
  replicas: {{ .Values.nodes }}
  # No node is ready before a majority runs, so the pods must start together. rollout-policies.yaml
  # keeps an update from stopping a second pod.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- $strategy := include "flaredb.updateStrategy" . }}
    type: {{ $strategy }}
    {{- if eq $strategy "RollingUpdate" }}
    # Without a partition, a pod that is deleted ahead of its turn returns with the previous values.
    rollingUpdate:
      partition: 0
    {{- end }}
  minReadySeconds: 15
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "flaredb.pod" . | nindent 6 }}
      # A graceful shutdown transfers leadership and takes at most one minute.
      terminationGracePeriodSeconds: 90
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.requireZoneSpread }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
        # A test cluster with one machine still runs all pods.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
      containers:
        - {{ include "flaredb.container" . | indent 10 | trim }}
          # The shell omits the label if the zone is unknown.
          command:
            - bash
            - -c
            - export FLAREDB_LABELS=${ZONE:+zone=$ZONE}; exec flaredb "$@"
            - flaredb
          args:
            - node
            - --data-dir=/var/lib/flaredb/data
            - --listen-addr=0.0.0.0:2379
            - --advertise-addr=$(POD_NAME).{{ include "flaredb.domain" . }}:2379
            - --join={{ include "flaredb.endpoints" . }}
            - --http-addr=0.0.0.0:20180
            {{- if .Values.etcd.enabled }}
            - --etcd-addr=0.0.0.0:23790
            {{- end }}
            - --tls-ca=/etc/flaredb/tls/ca.crt
            - --tls-cert=/etc/flaredb/tls/tls.crt
            - --tls-key=/etc/flaredb/tls/tls.key
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The API server's feature PodTopologyLabelsAdmission copies this label from the machine.
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # These two are variables, so that extraArgs can override them.
            - name: FLAREDB_LOG_FORMAT
              value: json
            - name: FLAREDB_CONSOLE_HOSTS
              value: {{ .Release.Name }}-client.{{ .Release.Namespace }}.svc
          ports:
            - name: grpc
              containerPort: 2379
            - name: https
              containerPort: 20180
            {{- if .Values.etcd.enabled }}
            - name: etcd
              containerPort: 23790
            {{- end }}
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
          # /readyz waits until the replicas have caught up, which paces a rolling update.
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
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
            secretName: {{ .Values.tls.nodeSecret | default (printf "%s-node" .Release.Name) | quote }}
            defaultMode: 0440
        # No size limit: a command such as `flaredb etcd import` could exceed it, which would evict the node.
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
