{{- if and (or (.Values.backup).claimName (.Values.backup).bucket) (not (.Values.backup).archive) (not (.Values.restore).from) }}
{{- $labels := include "sluice.jobLabels" (list . "backup") }}
{{- /* A CronJob's name has at most 52 characters. */}}
{{- $name := .Release.Name }}
{{- if gt (len $name) 45 }}
  {{- $name = printf "%s-%s" (trunc 38 $name) (sha256sum $name | trunc 6) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Only the run that finds a gap fails, so a second attempt would hide it.
      backoffLimit: 0
      template:
        metadata:
          {{- include "sluice.podMetadata" (list . $labels) | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "sluice.podSettings" . | nindent 10 }}
          {{- include "sluice.backupAccount" . | nindent 10 }}
          containers:
            - {{- include "sluice.container" . | nindent 14 }}
              {{- include "sluice.backupCredentials" . | nindent 14 }}
              args:
                - backup
                {{- include "sluice.backupArgs" (list . (include "sluice.clusterId" .)) | nindent 16 }}
                - --cluster={{ include "sluice.seeds" . }}
                - {{ printf "--cluster-id=%s" (include "sluice.clusterId" .) | quote }}
                {{- if .Values.tls.secretName }}
                - --tls-dir=/tls
                {{- end }}
                {{- range .Values.backup.extraArgs }}
                - {{ quote . }}
                {{- end }}
              volumeMounts:
                {{- include "sluice.backupMounts" (list . false) | nindent 16 }}
                {{- if .Values.tls.secretName }}
                - {name: tls, mountPath: /tls, readOnly: true}
                {{- end }}
          volumes:
            {{- include "sluice.backupVolumes" . | nindent 12 }}
            {{- if .Values.tls.secretName }}
            - {{- include "sluice.tlsVolume" . | nindent 14 }}
            {{- end }}
{{- end }}
