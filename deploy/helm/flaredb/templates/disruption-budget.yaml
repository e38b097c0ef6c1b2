# A region needs two of its three replicas, so an eviction may stop only one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "flaredb.name" . }}
  labels: {{- include "flaredb.labels" (list . "node") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "flaredb.labels" (list . "node") | nindent 6 }}
