# Gives each pod the stable name RELEASE-N.RELEASE.NAMESPACE.svc.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "flaredb.name" . }}
  labels: {{- include "flaredb.labels" (list . "node") | nindent 4 }}
spec:
  clusterIP: None
  # The nodes must reach each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "flaredb.labels" (list . "node") | nindent 4 }}
  ports:
    - name: grpc
      port: 2379
---
# One address for clients, which leads to the ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "flaredb.name" . }}-client
  labels: {{- include "flaredb.labels" (list . "node") | nindent 4 }}
spec:
  selector: {{- include "flaredb.labels" (list . "node") | nindent 4 }}
  ports:
    - name: grpc
      port: 2379
    - name: https
      port: 20180
    {{- if .Values.etcd.enabled }}
    - name: etcd
      port: 23790
    {{- end }}
