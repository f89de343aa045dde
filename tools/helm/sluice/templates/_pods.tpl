{{/* What the pods of nodes, backups and restores have in common. */}}
{{- define "sluice.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ toYaml (dict $key .) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "sluice.container" -}}
name: sluice
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The machines for a pod with a node's volume. It takes (list $ ZONE-LABEL SELECTOR). */}}
{{- define "sluice.placement" -}}
{{- $values := (first .).Values }}
{{- $zone := index . 1 }}
{{- $others := dict "matchLabels" (last . | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $others -}}
affinity:
  {{- if $zone }}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: {{ $values.zoneLabel | quote }}
              operator: In
              values: [{{ $zone | quote }}]
  {{- end }}
  podAntiAffinity:
    {{- if eq $values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      {{- toYaml (list $apart) | nindent 6 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- toYaml (list (dict "weight" 100 "podAffinityTerm" $apart)) | nindent 6 }}
    {{- end }}
{{- if not $zone }}
topologySpreadConstraints:
  - topologyKey: {{ $values.zoneLabel | quote }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      {{- toYaml $others | nindent 6 }}
{{- end }}
{{- end }}

{{- define "sluice.claimName" -}}
{{ .Values.storage.name | default "data" }}
{{- end }}

{{- define "sluice.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ .Values.storage.size | quote }}
{{- end }}

{{- define "sluice.tlsVolume" -}}
name: tls
secret:
  secretName: {{ quote .Values.tls.secretName }}
  defaultMode: 288 # 0440
{{- end }}

{{/* The labels of a job's pods, which no Service or budget selects. It takes (list $ JOB). */}}
{{- define "sluice.jobLabels" -}}
app.kubernetes.io/name: sluice-{{ last . }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- end }}

{{/* The labels and annotations of a pod. It takes (list $ OWN-LABELS). */}}
{{- define "sluice.podMetadata" -}}
{{- $values := (first .).Values -}}
labels:
  {{- merge (last . | fromYaml) ($values.podLabels | default dict) | toYaml | nindent 2 }}
{{- with $values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
