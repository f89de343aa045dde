{{- if and (.Values.backup).claimName (not (.Values.restore).from) }}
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
          containers:
            - {{- include "sluice.container" . | nindent 14 }}
              args:
                - backup
                - {{ printf "/backup/%s" (include "sluice.clusterId" .) | quote }}
                - --cluster={{ include "sluice.seeds" . }}
                - {{ printf "--cluster-id=%s" (include "sluice.clusterId" .) | quote }}
                {{- if .Values.tls.secretName }}
                - --tls-dir=/tls
                {{- end }}
                {{- range .Values.backup.extraArgs }}
                - {{ quote . }}
                {{- end }}
              volumeMounts:
                - {name: backup, mountPath: /backup}
                {{- if .Values.tls.secretName }}
                - {name: tls, mountPath: /tls, readOnly: true}
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim:
                claimName: {{ .Values.backup.claimName | quote }}
            {{- if .Values.tls.secretName }}
            - {{- include "sluice.tlsVolume" . | nindent 14 }}
            {{- end }}
{{- end }}
