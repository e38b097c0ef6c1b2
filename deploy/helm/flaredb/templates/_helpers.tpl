{{/* The release's name, which every object's name starts with. A CronJob's name has at most 52 characters. */}}
{{- define "flaredb.name" -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,44}$" .Release.Name) -}}
{{- fail (printf "the release name is %q; it must be a letter followed by at most 44 letters, digits or hyphens" .Release.Name) -}}
{{- end -}}
{{ .Release.Name }}
{{- end }}

{{/* The labels and the selector of a component. The argument is (list $ COMPONENT). */}}
{{- define "flaredb.labels" -}}
app.kubernetes.io/name: flaredb
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "flaredb.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The first three nodes. The list does not depend on `nodes`, so that scaling restarts no pod. */}}
{{- define "flaredb.endpoints" -}}
{{- range $i := until 3 -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}.{{ include "flaredb.domain" $ }}:2379
{{- end -}}
{{- end }}

{{/* Not empty if the release has rollout-policies.yaml. Admission policies are stable since Kubernetes 1.30. */}}
{{- define "flaredb.hasRolloutPolicies" -}}
{{- if and (eq .Values.updateStrategy "RollingUpdate") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) -}}
true
{{- end -}}
{{- end }}

{{/* The cluster-wide name of a policy and its binding. The argument is (list $ KIND). */}}
{{- define "flaredb.rolloutPolicy" -}}
flaredb.{{ (first .).Release.Namespace }}.{{ (first .).Release.Name }}.{{ lower (last .) }}
{{- end }}

{{/*
RollingUpdate, unless no policy would keep it from stopping a second node. Helm creates the policies after it has
changed the StatefulSet, so the upgrade that adds them must not start a rolling update while a pod is down.
*/}}
{{- define "flaredb.updateStrategy" -}}
{{- $isSafe := include "flaredb.hasRolloutPolicies" . -}}
{{- if and $isSafe .Release.IsUpgrade -}}
{{- $name := include "flaredb.rolloutPolicy" (list . "StatefulSet") -}}
{{- $binding := lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" $name -}}
{{- $budget := lookup "policy/v1" "PodDisruptionBudget" .Release.Namespace .Release.Name -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- $isAvailable := ge (int (dig "status" "availableReplicas" 0 $set)) (int (dig "status" "replicas" 0 $set)) -}}
{{- $isSafe = or $binding (and $isAvailable (dig "status" "disruptionsAllowed" 1 $budget)) -}}
{{- end -}}
{{ if $isSafe }}RollingUpdate{{ else }}OnDelete{{ end }}
{{- end }}

{{/* The directory or the S3 URL under which backups are stored, or nothing. */}}
{{- define "flaredb.backups" -}}
{{- with .Values.backup -}}
{{- if and .volumeClaim .s3.url -}}
{{- fail (printf "backup.volumeClaim is %q and backup.s3.url is %q; set only one of them" .volumeClaim .s3.url) -}}
{{- else if ne (empty .s3.url) (empty (or .s3.secret .s3.serviceAccount)) -}}
{{- fail (printf "backup.s3.url is %q; set it together with backup.s3.secret or backup.s3.serviceAccount" .s3.url) -}}
{{- else if and .s3.caSecret (not .s3.url) -}}
{{- fail (printf "backup.s3.caSecret is %q; set it together with backup.s3.url" .s3.caSecret) -}}
{{- else if .volumeClaim -}}
/backups
{{- else -}}
{{ trimSuffix "/" .s3.url }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "flaredb.pod" -}}
automountServiceAccountToken: false
{{- /* Service links are variables such as FLAREDB_PORT, which share the prefix of FlareDB's own. */}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "flaredb.container" -}}
name: flaredb
image: {{ quote .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/*
The spec of a pod that runs a shell script as the FlareDB user root. The argument is a dict: `chart` is $,
`script` is the script, and `backups` gives the pod the backup keys and the destination, whose name is in $BACKUPS.
*/}}
{{- define "flaredb.clientPod" -}}
{{- $backup := .chart.Values.backup -}}
{{- $destination := and .backups (include "flaredb.backups" .chart) -}}
{{ include "flaredb.pod" .chart }}
{{- if and $destination $backup.s3.serviceAccount }}
serviceAccountName: {{ quote $backup.s3.serviceAccount }}
{{- end }}
containers:
  - {{ include "flaredb.container" .chart | indent 4 | trim }}
    command: [bash, -ec, {{ quote .script }}]
    env:
      - name: FLAREDB_ENDPOINTS
        value: {{ include "flaredb.endpoints" .chart }}
      - name: FLAREDB_TLS_CA
        value: /etc/flaredb/admin/ca.crt
      - name: FLAREDB_TLS_CERT
        value: /etc/flaredb/admin/tls.crt
      - name: FLAREDB_TLS_KEY
        value: /etc/flaredb/admin/tls.key
      {{- with $destination }}
      - name: BACKUPS
        value: {{ quote . }}
      {{- end }}
      {{- if and $destination $backup.s3.caSecret }}
      - name: AWS_CA_BUNDLE
        value: /etc/flaredb/s3-ca/ca.crt
      {{- end }}
    {{- if and $destination $backup.s3.secret }}
    envFrom:
      - secretRef:
          name: {{ quote $backup.s3.secret }}
    {{- end }}
    resources:
      requests:
        cpu: 100m
        memory: 256Mi
      limits:
        memory: 2Gi
    volumeMounts:
      - name: tls
        mountPath: /etc/flaredb/admin
        readOnly: true
      - name: tmp
        mountPath: /tmp
      {{- if and $destination $backup.volumeClaim }}
      - name: backups
        mountPath: /backups
      {{- end }}
      {{- if and .backups $backup.keySecret }}
      - name: backup-keys
        mountPath: /etc/flaredb/backup-keys
        readOnly: true
      {{- end }}
      {{- if and $destination $backup.s3.caSecret }}
      - name: s3-ca
        mountPath: /etc/flaredb/s3-ca
        readOnly: true
      {{- end }}
volumes:
  - name: tls
    secret:
      secretName: {{ .chart.Values.tls.rootSecret | default (printf "%s-root" .chart.Release.Name) | quote }}
      defaultMode: 0440
  {{- /* No size limit: `flaredb etcd import` keeps a snapshot here, to check all of it before the first write. */}}
  - name: tmp
    emptyDir: {}
  {{- if and $destination $backup.volumeClaim }}
  - name: backups
    persistentVolumeClaim:
      claimName: {{ quote $backup.volumeClaim }}
  {{- end }}
  {{- if and .backups $backup.keySecret }}
  - name: backup-keys
    secret:
      secretName: {{ quote $backup.keySecret }}
      defaultMode: 0440
  {{- end }}
  {{- if and $destination $backup.s3.caSecret }}
  - name: s3-ca
    secret:
      secretName: {{ quote $backup.s3.caSecret }}
      items:
        - key: ca.crt
          path: ca.crt
  {{- end }}
{{- end }}
