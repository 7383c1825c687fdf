{{/* Parts of the pods of nodes and hooks. Settings are variables, not a ConfigMap: a pod that restarts
during an update then keeps the settings of its own revision. */}}

{{- define "kvorum.podBasics" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- with .Values.runAsUser }}
  runAsUser: {{ int . }}
  runAsGroup: {{ int . }}
  fsGroup: {{ int . }}
  {{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .Values.scheduling "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.containerBasics" -}}
image: {{ .Values.image | default (printf "%s:%s-compat" (.Values.imageRepository | default "kvorum") .Chart.AppVersion) | toJson }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
{{ include "kvorum.restricted" . }}
{{- end }}

{{- define "kvorum.restricted" -}}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes a list of the user's containers. */}}
{{- define "kvorum.containers" -}}
{{- range . }}
- {{ hasKey . "securityContext" | ternary (dict) (include "kvorum.restricted" . | fromYaml) | merge (deepCopy .) | toJson }}
{{- end }}
{{- end }}

{{/* Takes the value "resources". */}}
{{- define "kvorum.limits" -}}
{memory: {{ .memory }}{{ with (.limits).cpu }}, cpu: {{ quote . }}{{ end }}}
{{- end }}

{{/* The volumes that kvorum.clientEnv and kvorum.nodeEnv refer to. Takes (list ROOT ROLE). */}}
{{- define "kvorum.volumes" -}}
{{- $v := (first .).Values -}}
{{- if $v.tls.enabled }}
- name: tls
  secret: {secretName: {{ include "kvorum.tlsSecret" (first .) | quote }}, defaultMode: 288} # 0440
{{- end }}
{{- with $v.tls.caBundle }}
- name: ca-bundle
  configMap: {name: {{ quote . }}}
{{- end }}
{{- if $v.auth.enabled }}
- name: admin
  secret: {secretName: {{ quote $v.auth.adminSecret }}, defaultMode: 288}
{{- end }}
{{- range $i, $name := $v.extraSecrets }}
- name: extra-{{ $i }}
  secret: {secretName: {{ quote $name }}, defaultMode: 288}
{{- end }}
{{- if and $v.bucket.claim (eq (last .) "broker") }}
- name: bucket
  persistentVolumeClaim: {claimName: {{ quote $v.bucket.claim }}}
{{- end }}
{{- if and $v.bucket.s3.roleArn (eq (last .) "broker") }}
- name: web-identity
  projected:
    sources:
      - serviceAccountToken: {audience: sts.amazonaws.com, path: token}
{{- end }}
{{- range $v.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kvorum.mounts" -}}
{{- $v := (first .).Values -}}
{{- if $v.tls.enabled }}
- {name: tls, mountPath: /etc/kvorum/tls, readOnly: true}
{{- end }}
{{- if $v.tls.caBundle }}
- {name: ca-bundle, mountPath: /etc/kvorum/ca-bundle, readOnly: true}
{{- end }}
{{- if $v.auth.enabled }}
- {name: admin, mountPath: /etc/kvorum/admin, readOnly: true}
{{- end }}
{{- range $i, $name := $v.extraSecrets }}
- {name: extra-{{ $i }}, mountPath: /etc/kvorum/secrets/{{ $name }}, readOnly: true}
{{- end }}
{{- if and $v.bucket.claim (eq (last .) "broker") }}
- {name: bucket, mountPath: /mnt/bucket, subPath: {{ include "kvorum.name" (first .) }}}
{{- end }}
{{- if and $v.bucket.s3.roleArn (eq (last .) "broker") }}
- {name: web-identity, mountPath: /etc/kvorum/web-identity, readOnly: true}
{{- end }}
{{- range $v.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* For the admin command, in hooks and under "kubectl exec". */}}
{{- define "kvorum.clientEnv" -}}
- {name: KVORUM_BOOTSTRAP, value: "{{ include "kvorum.brokersHost" . }}:9092"}
{{- if .Values.tls.enabled }}
- {name: KVORUM_TLS_CA, value: /etc/kvorum/{{ include "kvorum.caVolume" . }}/ca.crt}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: KVORUM_USER, value: admin}
- {name: KVORUM_PASSWORD_FILE, value: /etc/kvorum/admin/password}
{{- end }}
{{- range .Values.extraEnv }}
{{- if has (kindOf .value) (list "string" "invalid") }}
- {{ toJson . }}
{{- else }}
- {{ set (deepCopy .) "value" (toJson .value) | toJson }}
{{- end }}
{{- end }}
{{- end }}

{{/* The mount point of a broker's volume with this index. */}}
{{- define "kvorum.dataDir" -}}
/var/lib/kvorum{{ if . }}-{{ . }}{{ end }}
{{- end }}

{{/* The settings that the chart computes, and that "config" cannot override. Takes (list ROOT ROLE).
Kubernetes fills in $(POD_NAME), $(POD_INDEX) and $(NODES_NAMESPACE). */}}
{{- define "kvorum.settings" -}}
{{- $root := first . -}}
{{- $v := $root.Values -}}
{{- $broker := eq (last .) "broker" -}}
{{- $host := print "$(POD_NAME)." (include "kvorum.podDomain" $root) -}}
{{- $external := and $broker $v.external.enabled -}}
{{- $nodes := $v.tls.enabled | ternary "SSL" "PLAINTEXT" -}}
{{- $clients := $v.auth.enabled | ternary "SASL_SSL" $nodes -}}
{{- $memory := ($broker | ternary $v $v.controllers).resources.memory | include "kvorum.mebibytes" -}}
node.id: {{ if not $broker }}900{{ end }}$(POD_INDEX)
process.roles: {{ $v.controllers.separate | ternary (last .) "broker,controller" }}
controller.quorum.voters: {{ include "kvorum.voters" $root }}
{{- /* A controller needs the client listener for its probes and metrics. */}}
listeners: CLIENT://:9092,CONTROLLER://:9093{{ if $external }},EXTERNAL://:9094{{ end }}
advertised.listeners: CLIENT://{{ $host }}:9092,CONTROLLER://{{ $host }}:9093
  {{- if and $external (eq $v.external.type "LoadBalancer") }},EXTERNAL://$(POD_NAME).{{ $v.external.domain }}:9094{{ end }}
listener.security.protocol.map: CLIENT:{{ $clients }},CONTROLLER:{{ $nodes }}{{ if $external }},EXTERNAL:{{ $clients }}{{ end }}
log.dirs: {{ range $i := until ($broker | ternary (int $v.storage.volumes) 1) }}{{ if $i }},{{ end }}{{ include "kvorum.dataDir" $i }}{{ end }}
kvorum.http.listener: {{ if $v.tls.enabled }}https://{{ end }}0.0.0.0:8080
{{- if and $broker ($v.schemaRegistry).enabled }}
kvorum.registry.listener: {{ if $v.tls.enabled }}https://{{ end }}0.0.0.0:8081
{{- end }}
{{- if $v.console.changes }}
kvorum.http.changes.enable: "true"
{{- end }}
{{- /* The console and the connections each take as much again, and the last quarter is for the process. */}}
kvorum.memory.max.bytes: "{{ mul $memory 262144 }}"
{{- if $v.tls.enabled }}
ssl.keystore.location: /etc/kvorum/tls/tls.crt
ssl.key.location: /etc/kvorum/tls/tls.key
ssl.truststore.location: /etc/kvorum/{{ include "kvorum.caVolume" $root }}/ca.crt
{{- /* Other certificates of the same CA must not pass as nodes. */}}
kvorum.peer.certificate.names: "*@{{ include "kvorum.brokersHost" $root }}"
{{- end }}
{{- if $v.auth.enabled }}
kvorum.initial.user: admin
kvorum.initial.password.file: /etc/kvorum/admin/password
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- $super := list "User:admin" }}
{{- range $v.auth.superUsers }}
  {{- $super = append $super (hasPrefix "Role:" . | ternary . (print "User:" .)) }}
{{- end }}
super.users: {{ join ";" $super | include "kvorum.literal" }}
{{- end }}
{{- if $broker }}
{{- if $v.bucket.claim }}
kvorum.bucket.dir: /mnt/bucket
{{- end }}
{{- range $value, $key := dict "name" "storage.s3.bucket.name" "region" "storage.s3.region" "endpoint" "storage.s3.endpoint.url" "prefix" "key.prefix" }}
{{- with get $v.bucket.s3 $value }}
rsm.config.{{ $key }}: {{ include "kvorum.literal" . }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $v.tiering.enabled $broker }}
remote.log.storage.system.enable: "true"
{{- end }}
{{- end }}

{{/* The settings that "config" may override. */}}
{{- define "kvorum.defaults" -}}
kvorum.http.advertised.urls: {{ include "kvorum.consoleUrls" . }}
{{- if and (.Values.networkPolicy).enabled (not .Values.auth.enabled) }}
{{- /* Otherwise the peers of networkPolicy.console could read what networkPolicy.clients protects. */}}
kvorum.http.records.enable: "false"
{{- end }}
{{- /* A new pod gets its leaderships back when clients can know its address. */}}
leader.imbalance.check.interval.seconds: "{{ max 2 .Values.updates.startDelaySeconds }}"
{{- /* A new group waits for more members, so that it is not rebalanced for each. */}}
group.initial.rebalance.delay.ms: "3000"
{{- if ge (int .Values.voters) 3 }}
{{- /* Otherwise a topic that is created before the third broker has registered gets fewer. */}}
default.replication.factor: "3"
{{- end }}
{{- if .Values.racks.enabled }}
replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
{{- end }}
{{- end }}

{{/* A node's variables. Takes (list ROOT ROLE), and must follow POD_NAME, POD_INDEX and NODES_NAMESPACE. */}}
{{- define "kvorum.nodeEnv" -}}
{{- $root := first . -}}
{{- $v := $root.Values -}}
{{ include "kvorum.clientEnv" $root }}
{{- range $key, $value := merge (include "kvorum.settings" . | fromYaml) (include "kvorum.defaults" $root | fromYaml) }}
{{- if not (or (hasKey $v.config $key) (hasKey $v.secretConfig $key)) }}
- {name: {{ include "kvorum.variable" $key }}, value: {{ toJson $value }}}
{{- end }}
{{- end }}
{{- range $key, $value := $v.config }}
- {name: {{ include "kvorum.variable" $key }}, value: {{ include "kvorum.literal" $value }}}
{{- end }}
{{- range $key, $source := $v.secretConfig }}
- name: {{ include "kvorum.variable" $key }}
  valueFrom: {secretKeyRef: {name: {{ quote $source.secret }}, key: {{ quote $source.key }}}}
{{- end }}
{{- if and $v.bucket.s3.roleArn (eq (last .) "broker") }}
- {name: AWS_ROLE_ARN, value: {{ include "kvorum.literal" $v.bucket.s3.roleArn }}}
- {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/kvorum/web-identity/token}
{{- end }}
{{- if and $v.bucket.s3.secret (eq (last .) "broker") }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- name: {{ . }}
  valueFrom: {secretKeyRef: {name: {{ quote $v.bucket.s3.secret }}, key: {{ . }}}}
{{- end }}
{{- end }}
{{- end }}
