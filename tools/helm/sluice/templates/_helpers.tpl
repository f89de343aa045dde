{{/* The labels that select the pods of a release. They must never change. */}}
{{- define "sluice.selector" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sluice.labels" -}}
{{ include "sluice.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "sluice.clusterId" -}}
{{ .Values.clusterId | default .Release.Name }}
{{- end }}

{{/* The headless Service gives each pod a name below this domain. */}}
{{- define "sluice.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The number of pods in each StatefulSet. */}}
{{- define "sluice.replicas" -}}
{{ int (ternary .Values.replicas .Values.replicasPerZone (empty .Values.zones)) }}
{{- end }}

{{/*
The zones as JSON: each has the `label` of its machines, and a `name` for Kubernetes' objects and DNS.
A name depends only on earlier zones. Without zones there is one, and both are empty.
*/}}
{{- define "sluice.zones" -}}
{{- $zones := list }}
{{- $names := list }}
{{- $room := max 7 (sub 51 (len .Release.Name)) | int }}
{{- range $label := .Values.zones | default (list "") | toStrings }}
  {{- $name := regexReplaceAll "[._]" (lower $label) "-" }}
  {{- if or (gt (len $name) $room) (has $name $names) }}
    {{- $name = list (trunc (sub $room 7 | int) $name) (sha256sum $label | trunc 6) | compact | join "-" }}
  {{- end }}
  {{- $names = append $names $name }}
  {{- $zones = append $zones (dict "label" $label "name" $name) }}
{{- end }}
{{- toJson $zones }}
{{- end }}

{{/* The names of all pods, with spaces between them. The zones take turns, so further replicas come last. */}}
{{- define "sluice.pods" -}}
{{- $pods := list }}
{{- range $index := until (int (include "sluice.replicas" .)) }}
  {{- range $zone := include "sluice.zones" $ | fromJsonArray }}
    {{- $pods = append $pods (list $.Release.Name $zone.name (toString $index) | compact | join "-") }}
  {{- end }}
{{- end }}
{{- join " " $pods }}
{{- end }}

{{/* The seeds are the first pods, so scaling changes no command line. */}}
{{- define "sluice.seeds" -}}
{{- $pods := splitList " " (include "sluice.pods" .) }}
{{- $count := int .Values.seeds }}
{{- if lt (len $pods) $count }}
  {{- fail (printf "seeds is %d, but the number of nodes is %d: raise %s" $count (len $pods) (ternary "replicas" "replicasPerZone" (empty .Values.zones))) }}
{{- end }}
{{- range $index, $pod := slice $pods 0 $count }}
  {{- if $index }},{{ end }}{{ $pod }}.{{ include "sluice.domain" $ }}:7000
{{- end }}
{{- end }}

{{/* These are the checks that values.schema.json cannot express. */}}
{{- define "sluice.check" -}}
{{- $updated := toString .Values.updatedZone }}
{{- if and $updated (not (has $updated (toStrings .Values.zones))) }}
  {{- fail (printf "updatedZone is %s, which is not among the zones" $updated) }}
{{- end }}
{{- if and (.Values.backup).claimName (.Values.backup).bucket }}
  {{- fail "set either backup.claimName or backup.bucket" }}
{{- end }}
{{- if and (.Values.backup).archive (not .Values.backup.bucket) }}
  {{- fail "backup.archive needs backup.bucket" }}
{{- end }}
{{- if and (.Values.backup).archive .Values.tls.secretName (not .Values.backup.keySecretName) }}
  {{- fail "the archive of a cluster with TLS has its password verifiers: set backup.keySecretName" }}
{{- end }}
{{- with (.Values.restore).from }}
  {{- if not (or $.Values.backup.claimName $.Values.backup.bucket) }}
    {{- fail "restore.from needs backup.claimName or backup.bucket, the place of the backup" }}
  {{- else if eq . (include "sluice.clusterId" $) }}
    {{- fail (printf "a restored cluster needs another name than %s: set clusterId" .) }}
  {{- end }}
{{- end }}
{{- $advertise := .Values.kafka.advertise }}
{{- if and $advertise (not (contains "$(POD_NAME)" $advertise)) }}
  {{- if not (contains "$(POD_INDEX)" $advertise) }}
    {{- fail "kafka.advertise must differ between the pods: use $(POD_NAME) or $(POD_INDEX) in it" }}
  {{- else if and .Values.zones (not (contains "$(ZONE)" $advertise)) }}
    {{- fail "each zone counts $(POD_INDEX) from 0: add $(ZONE) to kafka.advertise, or use $(POD_NAME)" }}
  {{- end }}
{{- end }}
{{- $nodes := len (splitList " " (include "sluice.pods" .)) }}
{{- if gt $nodes 64 }}
  {{- fail (printf "a cluster has at most 64 nodes, not %d" $nodes) }}
{{- end }}
{{- if and .Values.kafka.enabled (gt (int .Values.kafka.replicas) $nodes) }}
  {{- fail (printf "kafka.replicas is %v, but the number of nodes is %d: lower it, or set it to all" .Values.kafka.replicas $nodes) }}
{{- end }}
{{- include "sluice.checkShrink" . }}
{{- if not (or .Values.tls.secretName .Values.open) }}
  {{- fail "whoever reaches a pod could read, change and delete every log: set tls.secretName for a new cluster, or open=true to run an open one" }}
{{- end }}
{{- end }}

{{/* Compares the pods with those of the installed release. `helm template` sees none of these. */}}
{{- define "sluice.checkShrink" -}}
{{- $pods := splitList " " (include "sluice.pods" .) }}
{{- $shrinkTo := int .Values.shrinkTo }}
{{- /* Otherwise --reuse-values would keep it for the next mistake. */}}
{{- if and $shrinkTo (ne $shrinkTo (len $pods)) }}
  {{- fail (printf "shrinkTo is %d, but the number of nodes is %d: set it to 0, unless you scale in" $shrinkTo (len $pods)) }}
{{- end }}
{{- $installed := list }}
{{- range $set := (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- $labels := $set.metadata.labels | default dict }}
  {{- if and (eq (get $labels "app.kubernetes.io/name") "sluice") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
    {{- range $index := until (int $set.spec.replicas) }}
      {{- $installed = append $installed (printf "%s-%d" $set.metadata.name $index) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and $installed (.Values.restore).from }}
  {{- fail "restore.from would delete all pods: uninstall the release first, or restore into another one" }}
{{- end }}
{{- $deleted := list }}
{{- range $installed }}
  {{- if not (has . $pods) }}
    {{- $deleted = append $deleted . }}
  {{- end }}
{{- end }}
{{- if $deleted }}
  {{- $problem := printf "this would delete the pods %s" (join ", " $deleted) }}
  {{- if ne (len $pods) (sub (len $installed) (len $deleted)) }}
    {{- fail (printf "%s, and create others on empty volumes: keep the release's zones, for example with --reuse-values" $problem) }}
  {{- else if not $shrinkTo }}
    {{- fail (printf "%s: keep the release's values, or remove these nodes from the cluster and set shrinkTo=%d" $problem (len $pods)) }}
  {{- end }}
{{- end }}
{{- end }}
