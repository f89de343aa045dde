# One budget covers all zones, because any two nodes can be the majority of a group.
# A pod on an empty volume is not ready before it has replaced the lost copies, so the next eviction waits for that.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
spec:
  # With maxUnavailable, Kubernetes would not count a StatefulSet while it has no pod.
  minAvailable: {{ sub (len (splitList " " (include "sluice.pods" .))) 1 }}
  selector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
