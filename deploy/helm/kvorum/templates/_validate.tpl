{{/* The rules that values.schema.json cannot state, or not with a clear message. */}}

{{- define "kvorum.validateValues" -}}
{{- $v := .Values -}}
{{- $name := include "kvorum.name" . -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
  {{- fail (printf "%s cannot name the Services and pods. Choose a release name that starts with a letter, has no dot and has up to 33 characters, or set fullnameOverride" $name) }}
{{- end }}
{{- if eq (mod $v.voters 2) 0 }}
  {{- fail (printf "voters is %d, but an even number tolerates no more failures than one less. Set it to 1, 3, 5, 7 or 9" (int $v.voters)) }}
{{- end }}
{{- if and (not $v.controllers.separate) (lt (int $v.replicas) (int $v.voters)) }}
  {{- fail (printf "replicas is %d, but the first %d brokers are the voters. Raise replicas, or lower voters" (int $v.replicas) (int $v.voters)) }}
{{- end }}
{{- if lt (int $v.replicas) (min $v.voters 3) }}
  {{- fail "with three or more voters, internal topics need three brokers. Raise replicas, or set voters to 1" }}
{{- end }}
{{- range $key, $resources := dict "resources" $v.resources "controllers.resources" $v.controllers.resources }}
  {{- if lt (include "kvorum.mebibytes" $resources.memory | int) 512 }}
    {{- fail (printf "%s.memory is %s. Set it to at least 512Mi" $key $resources.memory) }}
  {{- end }}
{{- end }}
{{- if and $v.racks.enabled (not $v.racks.podsHaveZoneLabel) (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail "racks.enabled needs the label topology.kubernetes.io/zone on pods, which Kubernetes sets from 1.35. If your cluster sets it in another way, set racks.podsHaveZoneLabel=true" }}
{{- end }}
{{- if and $v.tiering.enabled (not (or $v.bucket.s3.name $v.bucket.claim)) }}
  {{- fail "tiering.enabled needs a bucket. Set bucket.s3.name or bucket.claim" }}
{{- end }}
{{- if and $v.bucket.s3.name $v.bucket.claim }}
  {{- fail "a cluster has one bucket. Remove bucket.s3.name or bucket.claim" }}
{{- end }}
{{- if and (not $v.bucket.s3.name) (values $v.bucket.s3 | compact) }}
  {{- fail "bucket.s3 has settings but no bucket. Set bucket.s3.name" }}
{{- end }}
{{- if and $v.bucket.s3.roleArn $v.bucket.s3.secret }}
  {{- fail "the brokers would use the keys instead of the role. Remove bucket.s3.secret or bucket.s3.roleArn" }}
{{- end }}
{{- if and ($v.serviceAccount).annotations (not ($v.serviceAccount).create) }}
  {{- fail "the chart annotates only an account that it creates. Set serviceAccount.create=true" }}
{{- end }}
{{- range keys $v.podLabels }}
  {{- if hasKey (print (include "kvorum.nodeLabels" $) "\napp.kubernetes.io/component: x" | fromYaml) . }}
    {{- fail (printf "podLabels has %s, by which the chart selects its pods. Remove it" .) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.validateSecurity" -}}
{{- $v := .Values -}}
{{- if and $v.tls.secret (not $v.tls.enabled) }}
  {{- fail "tls.secret is set, but TLS is off. Set tls.enabled=true" }}
{{- end }}
{{- if and $v.tls.caBundle (not $v.tls.secret) }}
  {{- fail "tls.caBundle is for a certificate of your own. Set tls.secret" }}
{{- end }}
{{- if and $v.auth.enabled (not $v.tls.enabled) }}
  {{- fail "auth.enabled needs TLS, by which the nodes recognize each other. Set tls.enabled=true" }}
{{- end }}
{{- if and $v.auth.enabled (not $v.auth.adminSecret) }}
  {{- fail "auth.enabled needs the password of admin. Set auth.adminSecret to a Secret with the key password" }}
{{- end }}
{{- if and (or $v.auth.users $v.auth.superUsers $v.auth.adminSecret) (not $v.auth.enabled) }}
  {{- fail "auth has users, but nobody has to log in. Set auth.enabled=true" }}
{{- end }}
{{- range $v.auth.superUsers }}
  {{- if hasPrefix "User:" . }}{{ fail (printf "auth.superUsers takes names. Remove \"User:\" from %q" .) }}{{ end }}
{{- end }}
{{- with $v.apply }}
  {{- if kindIs "string" . }}
    {{- range regexSplit "(?m)^---" . -1 }}{{ include "kvorum.validateApply" (list $v.auth (fromYaml .)) }}{{ end }}
  {{- else }}{{ include "kvorum.validateApply" (list $v.auth .) }}{{ end }}
  {{- range $v.auth.users }}
    {{- if and .acls $v.applyPrune }}{{ fail (printf "applyPrune could remove the acls that auth.users gives %q. Move them to apply" .name) }}{{ end }}
  {{- end }}
{{- end }}
{{- $taken := list "admin" "*" }}
{{- range $v.auth.users }}
  {{- if has .name $taken }}
    {{- fail (printf "auth.users cannot have the user %q: the name is reserved or listed twice" .name) }}
  {{- end }}
  {{- $taken = append $taken .name }}
  {{- range .acls }}{{ include "kvorum.validateAcl" . }}{{ end }}
{{- end }}
{{- if and $v.auth.enabled $v.metrics.podMonitor.enabled (not $v.metrics.podMonitor.secret) }}
  {{- fail "with auth.enabled, Prometheus must log in. Set metrics.podMonitor.secret to a Secret with the keys username and password" }}
{{- end }}
{{- with $v.external }}
  {{- if and .enabled (not $v.auth.enabled) (not .allowUnauthenticated) }}
    {{- fail "external.enabled would let anyone who reaches the address read and delete all data. Set auth.enabled, or external.allowUnauthenticated=true" }}
  {{- end }}
  {{- if and .enabled (not .domain) (or $v.tls.enabled (eq .type "LoadBalancer")) }}
    {{- fail "with a LoadBalancer or TLS, outside clients need a name for each broker. Set external.domain" }}
  {{- end }}
  {{- if and .sourceRanges (ne .type "LoadBalancer") }}
    {{- fail "external.sourceRanges has no effect on a NodePort. Remove it, or set external.type=LoadBalancer" }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.validateConsole" -}}
{{- $v := .Values -}}
{{- $ingress := $v.console.ingress | default dict }}
{{- if $ingress.enabled }}
  {{- if not $ingress.host }}
    {{- fail "the console responds only to names that it knows. Set console.ingress.host" }}
  {{- end }}
  {{- if not (or $v.auth.enabled $ingress.allowUnauthenticated) }}
    {{- fail "console.ingress would let anyone who reaches it read all records. Set auth.enabled, or console.ingress.allowUnauthenticated=true" }}
  {{- end }}
  {{- if not (dig "kvorum.http.advertised.urls" $ingress.host $v.config | contains $ingress.host) }}
    {{- fail "config has kvorum.http.advertised.urls without console.ingress.host. Add its URL there, or remove the setting" }}
  {{- end }}
{{- end }}
{{- with $v.networkPolicy }}
  {{- if and (or .clients .console) (not .enabled) }}
    {{- fail "networkPolicy has peers, but is off. Set networkPolicy.enabled=true" }}
  {{- end }}
  {{- if and .enabled (not .console) (or $ingress.enabled $v.metrics.podMonitor.enabled $v.metrics.annotations) }}
    {{- fail "the network policy would shut out Prometheus or the ingress controller. List them in networkPolicy.console" }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.validateAcl" -}}
{{- $operations := dict
  "topic" "read write create delete alter describe-configs alter-configs"
  "group" "read delete describe-configs alter-configs"
  "cluster" "create alter cluster-action idempotent-write describe-configs alter-configs"
  "transactional-id" "write" }}
{{- range $resource := .resources }}
  {{- range without $.operations "all" "describe" }}
    {{- if not (splitList ":" $resource | first | get $operations | splitList " " | has .) }}
      {{- fail (printf "auth.users allows %s on %q, which has no such operation. Give each type of resource its own entry in acls" . $resource) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.validateConfig" -}}
{{- $v := .Values -}}
{{- $own := list "broker.id" "broker.rack" "log.dir" "controller.listener.names" "controller.quorum.bootstrap.servers" "inter.broker.listener.name" "kvorum.stop.timeout.ms" "kvorum.bootstrap.wait.for" }}
{{- $own = concat $own (include "kvorum.settings" (list . "broker") | fromYaml | keys) }}
{{- range concat (keys $v.config) (keys $v.secretConfig) }}
  {{- if has . $own }}
    {{- fail (printf "the chart derives the setting %s from its other values. Remove it from config and secretConfig" .) }}
  {{- end }}
{{- end }}
{{- $variables := list "POD_NAME" "POD_INDEX" "NODES_NAMESPACE" "KVORUM_TLS_PREVIOUS_CA" }}
{{- range include "kvorum.nodeEnv" (list . "broker") | fromYamlArray }}{{ $variables = append $variables .name }}{{ end }}
{{- range $own }}{{ $variables = append $variables (include "kvorum.variable" .) }}{{ end }}
{{- range $v.extraEnv }}
  {{- if gt (sub (len $variables) (len (without $variables .name))) 1 }}
    {{- fail (printf "extraEnv has %s twice, or the chart derives it from its other values. Remove it" .name) }}
  {{- end }}
{{- end }}
{{- range keys $v.config }}
  {{- if regexMatch "(passwords?|secret|secret\\.key|access\\.key|jaas\\.config|keystore\\.key)$" . }}
    {{- fail (printf "config has %s, whose value everyone who may view pods could read. Move it to secretConfig" .) }}
  {{- end }}
  {{- if hasKey $v.secretConfig . }}
    {{- fail (printf "%s is in both config and secretConfig. Remove one" .) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes the values auth and apply. What both set would change back and forth in every upgrade. */}}
{{- define "kvorum.validateApply" -}}
{{- $auth := first . }}
{{- $file := last . }}
{{- if and (or $file.users $file.acls) (not $auth.enabled) }}
  {{- fail "apply has users or acls, but nobody has to log in. Set auth.enabled=true" }}
{{- end }}
{{- range $user := append ($auth.users | default list) (dict "name" "admin") }}
  {{- range $file.users }}
    {{- if and (eq (toString .name) $user.name) (or .delete (get . "password-file")) }}
      {{- fail (printf "auth sets the password of %q, so apply cannot set it or delete the user" $user.name) }}
    {{- end }}
  {{- end }}
  {{- range $file.acls }}
    {{- if and $user.acls (has (print "User:" $user.name) (toStrings .principals)) }}
      {{- fail (printf "the user %q has acls in both auth.users and apply. Move them all to apply" $user.name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Without this, pods would wait for a missing Secret until Helm times out. */}}
{{- define "kvorum.validateSecrets" -}}
{{- $v := .Values -}}
{{- $needs := list (list $v.tls.secret "tls.crt" "tls.key" (empty $v.tls.caBundle | ternary "ca.crt" "tls.crt")) (list $v.auth.adminSecret "password") (list $v.bucket.s3.secret "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY") (list $v.metrics.podMonitor.secret "username" "password") }}
{{- range $v.auth.users }}{{ $needs = append $needs (list .secret "password") }}{{ end }}
{{- range $v.secretConfig }}{{ $needs = append $needs (list .secret .key) }}{{ end }}
{{- range $v.extraSecrets }}{{ $needs = append $needs (list .) }}{{ end }}
{{- /* The result is empty only if Helm has no connection. */}}
{{- with lookup "v1" "Secret" .Release.Namespace "" }}
  {{- $found := dict }}
  {{- range .items }}{{ $_ := set $found .metadata.name (.data | default dict) }}{{ end }}
  {{- range $needs }}
    {{- $name := first . }}
    {{- if and $name (not (hasKey $found $name)) }}
      {{- fail (printf "the namespace %s has no Secret %s. Create it first. If this release does, set checks.secrets=false" $.Release.Namespace $name) }}
    {{- end }}
    {{- range $name | empty | ternary list (rest .) }}
      {{- if not (get (get $found $name) .) }}
        {{- fail (printf "the Secret %s lacks the key %s, or it is empty. Add it" $name .) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kvorum.validateUpgrade" -}}
{{- range (lookup "v1" "Service" .Release.Namespace "").items }}
  {{- $name := trimSuffix "-nodes" .metadata.name }}
  {{- $ours := and (eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name)
    (dig "labels" "helm.sh/chart" "" .metadata | regexMatch (printf "^%s-\\d+\\." $.Chart.Name)) }}
  {{- if and $ours (dig "annotations" "kvorum/layout" "" .metadata) (ne $name (include "kvorum.name" $)) }}
    {{- fail (printf "a new name would replace the cluster with an empty one. Keep fullnameOverride as it was, so that the name stays %s" $name) }}
  {{- end }}
{{- end }}
{{- with include "kvorum.installedLayout" . }}
  {{- $old := fromJson . }}
  {{- $new := include "kvorum.layout" $ | fromJson }}
  {{- range list "controllers.separate" "tls.enabled" "auth.enabled" "clusterDomain" }}
    {{- if ne (get $old .) (get $new .) }}
      {{- fail (printf "%s cannot change from %v, because restarted nodes could not join the others. Keep it, or install a second cluster and mirror this one" . (get $old .)) }}
    {{- end }}
  {{- end }}
  {{- if lt (get $new "storage.volumes") (get $old "storage.volumes") }}
    {{- fail (printf "storage.volumes cannot go below %v, because the brokers would lose the data on the others" (get $old "storage.volumes")) }}
  {{- end }}
  {{- if and (not $.Values.updates.requireHealthy) (or (lt $new.replicas $old.replicas) (lt $new.voters $old.voters)) }}
    {{- fail "replicas and voters can be lowered only in a healthy cluster. Keep them, or set updates.requireHealthy=true" }}
  {{- end }}
{{- end }}
{{- end }}
