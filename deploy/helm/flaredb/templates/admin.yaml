{{- if .Values.admin.enabled }}
# `kubectl exec deployment/RELEASE-admin -- flaredb ...` runs a command as the FlareDB user root.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "flaredb.name" . }}-admin
  labels: {{- include "flaredb.labels" (list . "admin") | nindent 4 }}
spec:
  # The old pod must release the backup volume first.
  strategy:
    type: Recreate
  selector:
    matchLabels: {{- include "flaredb.labels" (list . "admin") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "flaredb.labels" (list . "admin") | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: 1
      {{- include "flaredb.clientPod" (dict "chart" . "script" "exec sleep infinity" "backups" true) | nindent 6 }}
{{- end }}
