{{/* How the jobs of backups and restores, and nodes that archive, reach the backup. */}}

{{/* The directory or bucket of a cluster, and its options. It takes (list $ CLUSTER-NAME). */}}
{{- define "sluice.backupArgs" -}}
{{- $backup := (first .).Values.backup -}}
- {{ printf "%s/%s" ($backup.bucket | default "/backup" | trimSuffix "/") (last .) | quote }}
{{- if $backup.keySecretName }}
- --archive-key-file=/key/archive.key
{{- end }}
{{- with and $backup.bucket $backup.endpoint }}
- {{ printf "--s3-endpoint=%s" . | quote }}
{{- end }}
{{- with and $backup.bucket $backup.region }}
- {{ printf "--s3-region=%s" . | quote }}
{{- end }}
{{- end }}

{{- define "sluice.backupAccount" -}}
{{- with .Values.backup.serviceAccountName -}}
serviceAccountName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "sluice.backupCredentials" -}}
{{- with .Values.backup.credentialsSecretName -}}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}

{{/* It takes (list $ IS-READ-ONLY). */}}
{{- define "sluice.backupMounts" -}}
{{- $backup := (first .).Values.backup }}
{{- if $backup.claimName }}
- {name: backup, mountPath: /backup{{ if last . }}, readOnly: true{{ end }}}
{{- end }}
{{- if $backup.keySecretName }}
- {name: key, mountPath: /key, readOnly: true}
{{- end }}
{{- end }}

{{- define "sluice.backupVolumes" -}}
{{- with .Values.backup.claimName }}
- name: backup
  persistentVolumeClaim:
    claimName: {{ quote . }}
{{- end }}
{{- with .Values.backup.keySecretName }}
- name: key
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
{{- end }}
{{- end }}
