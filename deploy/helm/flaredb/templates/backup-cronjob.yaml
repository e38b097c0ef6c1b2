{{- if and (include "flaredb.backups" .) .Values.backup.schedule }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "flaredb.name" . }}-backup
  labels: {{- include "flaredb.labels" (list . "backup") | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A backup's snapshot expires after 24 hours. A stuck Job would also block all later ones.
      activeDeadlineSeconds: 86400
      template:
        metadata:
          labels: {{- include "flaredb.labels" (list . "backup") | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- /* Each attempt has its own name, because a killed attempt leaves files behind. */}}
          {{- $script := `to=$BACKUPS/$$(date -u +%Y%m%dT%H%M%SZ); echo "$to"` }}
          {{- $key := ternary "" " --key-file /etc/flaredb/backup-keys/backup.key" (empty .Values.backup.keySecret) }}
          {{- $script = printf `%s; flaredb backup create "$to"%s; flaredb backup verify "$to"%s` $script $key $key }}
          {{- include "flaredb.clientPod" (dict "chart" . "script" $script "backups" true) | nindent 10 }}
{{- end }}
