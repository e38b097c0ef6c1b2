{{- if .Release.IsInstall }}
# Creates the cluster. An upgrade does not run it, so a loss of all volumes cannot silently lead to an
# empty cluster. It is not a hook: `helm install --wait` runs hooks only after the pods are ready.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "flaredb.name" . }}-init
  labels: {{- include "flaredb.labels" (list . "init") | nindent 4 }}
spec:
  backoffLimit: 10
  template:
    metadata:
      labels: {{- include "flaredb.labels" (list . "init") | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- /* init fails on the volumes of an earlier installation, whose cluster may still be starting. */}}
      {{- $script := "flaredb init --timeout 5m || for attempt in 1 2 3 4 5 6; do sleep 10; flaredb status --timeout 1m && exit; done" }}
      {{- include "flaredb.clientPod" (dict "chart" . "script" $script) | nindent 6 }}
{{- end }}
