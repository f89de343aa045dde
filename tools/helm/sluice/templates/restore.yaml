{{- /* A job for each seed fills the claim that its StatefulSet will find. An init container would restore a lost volume again. */}}
{{- if (.Values.restore).from }}
{{- $zones := include "sluice.zones" . | fromJsonArray }}
{{- $labels := include "sluice.jobLabels" (list . "restore") }}
{{- range $index, $pod := slice (splitList " " (include "sluice.pods" .)) 0 (int .Values.seeds) }}
{{- $zone := index $zones (mod $index (len $zones)) }}
{{- with $ }}
{{- $claim := printf "%s-%s" (include "sluice.claimName" .) $pod }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.selector" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "sluice.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $pod }}-restore
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "sluice.podMetadata" (list . $labels) | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "sluice.podSettings" . | nindent 6 }}
      {{- include "sluice.placement" (list . $zone.label $labels) | nindent 6 }}
      {{- include "sluice.backupAccount" . | nindent 6 }}
      containers:
        - {{- include "sluice.container" . | nindent 10 }}
          {{- include "sluice.backupCredentials" . | nindent 10 }}
          args:
            - restore
            {{- include "sluice.backupArgs" (list . .Values.restore.from) | nindent 12 }}
            - {{ printf "--cluster-id=%s" (include "sluice.clusterId" .) | quote }}
            - --node-id={{ add1 $index }}
            - --data-dir=/data/node
            {{- range .Values.restore.extraArgs }}
            - {{ quote . }}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- include "sluice.backupMounts" (list . true) | nindent 12 }}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: {{ $claim }}
        {{- include "sluice.backupVolumes" . | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}
