{{- include "sluice.check" . }}
{{- /* A pod cannot read the labels of its machine. So each zone has a StatefulSet, which knows its zone. */}}
{{- range $zone := include "sluice.zones" . | fromJsonArray }}
{{- if not ($.Values.restore).from }}
{{- with $ }}
{{- $name := list .Release.Name $zone.name | compact | join "-" }}
{{- if gt (len $name) 52 }}
  {{- fail (printf "Kubernetes cannot label the pods of %s, which has more than 52 characters: shorten the release's name" $name) }}
{{- end }}
{{- $archives := (.Values.backup).archive }}
{{- $selector := include "sluice.selector" . }}
{{- if $zone.label }}
  {{- $selector = printf "%s\nsluice/zone: %q" $selector $zone.label }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ include "sluice.replicas" . }}
  # No pod is ready before `sluice init`, which needs all seeds.
  podManagementPolicy: Parallel
  updateStrategy:
    # StatefulSets do not wait for each other, and their updates ignore the disruption budget.
    type: {{ ternary "RollingUpdate" "OnDelete" (eq $zone.label (toString .Values.updatedZone)) }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "sluice.podMetadata" (list . $selector) | nindent 6 }}
    spec:
      {{- include "sluice.podSettings" . | nindent 6 }}
      {{- include "sluice.placement" (list . $zone.label (include "sluice.selector" .)) | nindent 6 }}
      {{- if $archives }}
      {{- include "sluice.backupAccount" . | nindent 6 }}
      {{- end }}
      containers:
        - {{- include "sluice.container" . | nindent 10 }}
          {{- if $archives }}
          {{- include "sluice.backupCredentials" . | nindent 10 }}
          {{- end }}
          args:
            - {{ ternary "kafka" "serve" .Values.kafka.enabled }}
            - {{ printf "--cluster-id=%s" (include "sluice.clusterId" .) | quote }}
            - --seeds={{ include "sluice.seeds" . }}
            - --address=$(POD_NAME).{{ include "sluice.domain" . }}:7000
            # [::] takes IPv4 too, also in a pod without IPv6.
            - --listen=[::]:7000
            - --metrics=[::]:9700
            # The root of a volume can have lost+found.
            - --data-dir=/data/node
            - --replace-after={{ .Values.replaceAfter }}
            {{- if $zone.label }}
            - --zone={{ $zone.label }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - --tls-dir=/tls
            {{- end }}
            {{- if .Values.open }}
            - --open
            {{- end }}
            {{- if .Values.kafka.enabled }}
            - --kafka=[::]:9092
            - {{ .Values.kafka.advertise | default (printf "$(POD_NAME).%s:9092" (include "sluice.domain" .)) | printf "--kafka-advertise=%s" | quote }}
            - --kafka-replicas={{ .Values.kafka.replicas }}
            {{- end }}
            {{- if $archives }}
            - --archive
            {{- include "sluice.backupArgs" (list . (include "sluice.clusterId" .)) | nindent 12 }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if contains "$(POD_INDEX)" .Values.kafka.advertise }}
            # Kubernetes sets this label from version 1.28 on.
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            {{- end }}
            {{- if $zone.label }}
            - name: ZONE
              value: {{ $zone.name | quote }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            # Commands in `kubectl exec` log in with the node's certificate.
            - name: SLUICE_TLS_DIR
              value: /tls
            {{- end }}
          ports:
            - {name: sluice, containerPort: 7000}
            - {name: metrics, containerPort: 9700}
            {{- if .Values.kafka.enabled }}
            - {name: kafka, containerPort: 9092}
            {{- end }}
          # /livez succeeds while the node waits for `sluice init`, or opens a large log.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The disruption budget counts ready pods, so it must hear of a hung disk at once.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1
          volumeMounts:
            - {name: {{ include "sluice.claimName" . }}, mountPath: /data}
            {{- if .Values.tls.secretName }}
            # With a subPath, the kubelet would not update the files.
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- if $archives }}
            {{- include "sluice.backupMounts" (list . true) | nindent 12 }}
            {{- end }}
      {{- if or .Values.tls.secretName (and $archives .Values.backup.keySecretName) }}
      volumes:
        {{- if .Values.tls.secretName }}
        - {{- include "sluice.tlsVolume" . | nindent 10 }}
        {{- end }}
        {{- if $archives }}
        {{- include "sluice.backupVolumes" . | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ include "sluice.claimName" . }}
      spec:
        {{- include "sluice.claim" . | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}
