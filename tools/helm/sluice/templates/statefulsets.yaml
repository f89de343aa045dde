{{- include "sluice.check" . }}
{{- /* A pod cannot read the labels of its machine. So each zone has a StatefulSet, which knows its zone. */}}
{{- range $zone := .Values.zones | default (list "") }}
{{- with $ }}
{{- $name := list .Release.Name $zone | compact | join "-" }}
{{- if gt (len $name) 52 }}
  {{- fail (printf "Kubernetes cannot label the pods of %s, which has more than 52 characters: shorten the release's name" $name) }}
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
    type: {{ ternary "RollingUpdate" "OnDelete" (eq $zone .Values.updatedZone) }}
  selector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
      {{- if $zone }}
      sluice/zone: {{ $zone | quote }}
      {{- end }}
  template:
    metadata:
      labels:
        {{- include "sluice.selector" . | nindent 8 }}
        {{- if $zone }}
        sluice/zone: {{ $zone | quote }}
        {{- end }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{- toYaml (dict $key .) | nindent 6 }}
      {{- end }}
      {{- end }}
      affinity:
        {{- if $zone }}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: {{ .Values.zoneLabel | quote }}
                    operator: In
                    values: [{{ $zone | quote }}]
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "sluice.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "sluice.selector" . | nindent 20 }}
          {{- end }}
      {{- if not $zone }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zoneLabel | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: sluice
          image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - {{ ternary "kafka" "serve" .Values.kafka.enabled }}
            - {{ printf "--cluster-id=%s" (include "sluice.clusterId" .) | quote }}
            - --seeds={{ include "sluice.seeds" . }}
            - --address=$(POD_NAME).{{ include "sluice.domain" . }}:7000
            - --listen=0.0.0.0:7000
            - --metrics=0.0.0.0:9700
            # The root of a volume can have lost+found.
            - --data-dir=/data/node
            - --replace-after={{ .Values.replaceAfter }}
            {{- if $zone }}
            - --zone=$(ZONE)
            {{- end }}
            {{- if .Values.tls.secretName }}
            - --tls-dir=/tls
            {{- end }}
            {{- if .Values.open }}
            - --open
            {{- end }}
            {{- if .Values.kafka.enabled }}
            - --kafka=0.0.0.0:9092
            - {{ .Values.kafka.advertise | default (printf "$(POD_NAME).%s:9092" (include "sluice.domain" .)) | printf "--kafka-advertise=%s" | quote }}
            - --kafka-replicas={{ .Values.kafka.replicas }}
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
            {{- if $zone }}
            - name: ZONE
              value: {{ $zone | quote }}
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
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if .Values.tls.secretName }}
            # With a subPath, the kubelet would not update the files.
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      {{- with .Values.tls.secretName }}
      volumes:
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288 # 0440
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
{{- end }}
{{- end }}
