# This Service gives each pod its name. A node cannot become ready before the others reach it.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  clusterIP: None
  ipFamilyPolicy: PreferDualStack
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: sluice, port: 7000, targetPort: sluice}
    - {name: metrics, port: 9700, targetPort: metrics}
    {{- if .Values.kafka.enabled }}
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- end }}
---
# Clients begin here, and learn the addresses of the pods from a node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: sluice, port: 7000, targetPort: sluice}
    {{- if .Values.kafka.enabled }}
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- end }}
{{- if and .Values.kafka.enabled .Values.kafka.podServices.enabled }}
{{- range $pod := splitList " " (include "sluice.pods" .) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" $ | nindent 4 }}
  {{- with $.Values.kafka.podServices.annotations }}
  annotations:
    {{- toYaml . | replace "$(POD_NAME)" $pod | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.kafka.podServices.type }}
  # A node can lead one partition while it catches up in another.
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
{{- end }}
{{- end }}
