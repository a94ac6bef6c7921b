{{- /* Each pod of the release has one policy for both directions. Other pods of the namespace are not affected. */}}

{{- /* `id`, and the lists `ingress` and `egress`. A rule is { peers, ports } with TCP ports, or { raw }. */}}
{{- define "muster.policy" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "muster.metadata" (dict "root" .root "name" (.name | default .id) "annotations" .annotations) }}
spec:
  podSelector: { matchLabels: {{ include "muster.selector" . }} }
  policyTypes: [Ingress, Egress]
  {{- $rules := dict "ingress" list "egress" list }}
  {{- /* To any address: a node-local or cloud resolver matches no selector. */}}
  {{- $_ := set $rules "egress" (list (dict "ports" (list (dict "protocol" "UDP" "port" 53) (dict "protocol" "TCP" "port" 53)))) }}
  {{- /* OpenShift's DNS pods listen on 5353, and policies apply after the Service has translated the port. */}}
  {{- $openShift := list (dict "namespaceSelector" (dict "matchLabels" (dict "kubernetes.io/metadata.name" "openshift-dns"))) }}
  {{- $ports := list (dict "protocol" "UDP" "port" 5353) (dict "protocol" "TCP" "port" 5353) }}
  {{- $_ := set $rules "egress" (append $rules.egress (dict "to" $openShift "ports" $ports)) }}
  {{- range $direction, $field := dict "ingress" "from" "egress" "to" }}
    {{- range get $ $direction | default list }}
      {{- $ports := list }}
      {{- range .ports }}{{ $ports = append $ports (dict "protocol" "TCP" "port" (int .)) }}{{ end }}
      {{- $rule := .raw | default (dict "ports" (uniq $ports)) }}
      {{- with .peers }}{{ $_ := set $rule $field . }}{{ end }}
      {{- /* Kubernetes reads an empty list of peers as everyone. */}}
      {{- if or .peers (not (hasKey . "peers")) }}{{ $_ := set $rules $direction (append (get $rules $direction) $rule) }}{{ end }}
    {{- end }}
  {{- end }}
  {{- range $direction, $list := $rules }}
  {{- with $list }}
  {{ $direction }}:
    {{- range uniq . }}
    - {{ toJson . }}
    {{- end }}
  {{- end }}
  {{- end }}
{{- end }}

{{- /* The pods of `ids`, as a JSON list of peers. */}}
{{- define "muster.peers" }}
{{- $peers := list }}
{{- range .ids }}
  {{- $peers = append $peers (dict "podSelector" (dict "matchLabels" (include "muster.selector" (dict "root" $.root "id" .) | fromJson))) }}
{{- end }}
{{- toJson $peers }}
{{- end }}

{{- /* A policy cannot name hosts, so an external server is known only by its ports. */}}
{{- define "muster.serverRules" }}
{{- $rules := list }}
{{- range $kind, $server := .root.model.servers }}
  {{- $rule := dict "ports" .ports }}
  {{- if and $.manages .managementUrl }}{{ $_ := set $rule "ports" (concat .ports (include "muster.ports" .managementUrl | fromJsonArray)) }}{{ end }}
  {{- if .isOwn }}{{ $_ := set $rule "peers" (include "muster.peers" (dict "root" $.root "ids" (list .name)) | fromJsonArray) }}{{ end }}
  {{- $rules = append $rules $rule }}
{{- end }}
{{- toJson $rules }}
{{- end }}

{{- define "muster.setupPolicy" }}
{{- $egress := include "muster.serverRules" (dict "root" .root "manages" true) | fromJsonArray }}
{{- include "muster.policy" (dict "root" .root "name" .name "annotations" .annotations "id" (print .root.model.name "-setup") "egress" $egress) }}
{{- end }}

{{- include "muster.model" . }}
{{- if .Values.networkPolicy.enabled }}
{{- $model := .model }}
{{- $from := .Values.networkPolicy }}
{{- $setup := print $model.name "-setup" }}
{{- $test := print $model.name "-test" }}
{{- $jaeger := print $model.name "-jaeger" }}
{{- $toApi := dict "ports" (list 8009) "peers" (include "muster.peers" (dict "root" . "ids" (list (print $model.name "-api"))) | fromJsonArray) }}
{{- $private := list "10.0.0.0/8" "100.64.0.0/10" "169.254.0.0/16" "172.16.0.0/12" "192.168.0.0/16" }}
{{- $internet := dict "ports" (list 443) "peers" (list (dict "ipBlock" (dict "cidr" "0.0.0.0/0" "except" $private)) (dict "ipBlock" (dict "cidr" "2000::/3"))) }}

{{- $stores := include "muster.serverRules" (dict "root" .) | fromJsonArray }}
{{- if .Values.blobs.url }}
  {{- $stores = append $stores (empty .Values.blobs.endpoint | ternary $internet (dict "ports" (include "muster.ports" .Values.blobs.endpoint | fromJsonArray))) }}
  {{- if not .Values.blobs.existingSecret }}
    {{- /* The agent of EKS Pod Identity, on the pod's node. */}}
    {{- $agent := list (dict "ipBlock" (dict "cidr" "169.254.170.23/32")) (dict "ipBlock" (dict "cidr" "fd00:ec2::23/128")) }}
    {{- $stores = append $stores (dict "ports" (list 80) "peers" $agent) }}
  {{- end }}
{{- end }}
{{- $collectors := list }}
{{- range compact (list .Values.traces.endpoint .Values.loki.url) }}
  {{- $collectors = append $collectors (dict "ports" (include "muster.ports" . | fromJsonArray)) }}
{{- end }}
{{- if .Values.jaeger.enabled }}
  {{- $collectors = append $collectors (dict "ports" (list 4317 4318) "peers" (include "muster.peers" (dict "root" . "ids" (list $jaeger)) | fromJsonArray)) }}
{{- end }}

{{- $connected := list }}
{{- $overHttp := list $test }}
{{- range $model.workloads }}
  {{- if .login }}{{ $connected = append $connected .id }}{{ else }}{{ $overHttp = append $overHttp .id }}{{ end }}
{{- end }}

{{- range $model.workloads }}
  {{- $ingress := list }}
  {{- $egress := list $toApi }}
  {{- if .login }}
    {{- $ingress = list (dict "ports" (list 9464) "peers" $from.monitoringFrom) }}
    {{- $egress = concat $stores $collectors }}
  {{- end }}
  {{- if eq .component "api" }}
    {{- $ingress = append $ingress (dict "ports" (list 8009) "peers" (concat (include "muster.peers" (dict "root" $ "ids" $overHttp) | fromJsonArray) $from.apiFrom)) }}
  {{- end }}
  {{- if .values.internet }}{{ $egress = append $egress $internet }}{{ end }}
  {{- range .values.egress }}{{ $egress = append $egress (dict "raw" .) }}{{ end }}
  {{- include "muster.policy" (dict "root" $ "id" .id "ingress" $ingress "egress" $egress) }}
{{- end }}
{{- include "muster.setupPolicy" (dict "root" .) }}
{{- include "muster.policy" (dict "root" . "id" $test "egress" (append $stores $toApi)) }}

{{- $clients := include "muster.peers" (dict "root" . "ids" (concat $connected (list $setup $test))) | fromJsonArray }}
{{- $publishers := empty $model.publishers | ternary list $from.publishersFrom }}
{{- range $kind, $server := $model.servers }}
  {{- if .isOwn }}
    {{- $ingress := list (dict "ports" .ports "peers" (concat $clients $publishers)) }}
    {{- if eq $kind "rabbitmq" }}
      {{- $ingress = append $ingress (dict "ports" (list 15672) "peers" (include "muster.peers" (dict "root" $ "ids" (list $setup)) | fromJsonArray)) }}
      {{- if $model.scaledCapabilities }}{{ $ingress = append $ingress (dict "ports" .ports "peers" $from.kedaFrom) }}{{ end }}
      {{- $ingress = append $ingress (dict "ports" (list 15692) "peers" $from.monitoringFrom) }}
    {{- end }}
    {{- include "muster.policy" (dict "root" $ "id" .name "ingress" $ingress) }}
  {{- end }}
{{- end }}
{{- if .Values.jaeger.enabled }}
  {{- $senders := concat (include "muster.peers" (dict "root" . "ids" $connected) | fromJsonArray) $publishers }}
  {{- include "muster.policy" (dict "root" . "id" $jaeger "ingress" (list (dict "ports" (list 4317 4318) "peers" $senders) (dict "ports" (list 16686) "peers" $from.monitoringFrom))) }}
{{- end }}
{{- end }}
