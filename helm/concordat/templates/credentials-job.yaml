{{- /* Without a cluster the chart cannot read the existing Secrets, and each rendering would replace them. So a job creates the missing ones.
Helm itself never runs it, which keeps releases working that may create no Role. */}}
{{- if and (include "concordat.generates" .) (not (include "concordat.seesCluster" .)) }}
{{- if include "concordat.isImageBefore" (dict "root" . "version" "0.10.0") }}
{{- fail (printf "Without a cluster, a job generates the credentials, and the image %s lacks its command: set image.tag to %q, use helm install, or name your own Secrets in access.initSecret" .Values.image.tag .Chart.AppVersion) }}
{{- end }}
{{- $plan := include "concordat.credentials" . | fromYaml }}
{{- $name := print $plan.prefix "-credentials" }}
{{- $names := $plan.tokens }}
{{- with $plan.hosts }}{{ $names = concat $names (keys .) (list (print $plan.prefix "-ca")) }}{{ end }}
{{- with $plan.callers }}
{{- $names = concat $names (list (print $plan.prefix "-group") (print $plan.prefix "-callers")) }}
{{- range . }}{{ $names = append $names .secret }}{{ end }}
{{- end }}
{{- /* A rule without names would apply to all Secrets. */}}
{{- if $names }}
{{- $hook := dict "argocd.argoproj.io/hook" "PreSync" }}
{{- $metadata := include "concordat.metadata" (dict "root" . "name" $name "annotations" $hook) }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ $names | uniq | sortAlpha | toJson }}
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- if and .Values.networkPolicy.enabled .Values.networkPolicy.egress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- $metadata | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "concordat.selector" . | nindent 6 }}
      app.kubernetes.io/component: credentials
  policyTypes: [Egress]
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 443, protocol: TCP}
        - {port: 6443, protocol: TCP}
{{- end }}
{{- /* The Secrets have the release's labels, so Argo CD would take them for leftovers. */}}
{{- $kept := omit (include "concordat.kept" . | fromYaml) "helm.sh/resource-policy" }}
{{- $_ := merge $plan (pick (include "concordat.metadata" (dict "root" . "name" $name "annotations" $kept) | fromYaml) "labels" "annotations") }}
{{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" }}
{{- $command := list "/usr/bin/concordat" "--server" "https://kubernetes.default.svc" "--ca" (print $account "/ca.crt") "--token-file" (print $account "/token") "access" "secrets" }}
{{- $pod := set (deepCopy (.Values.jobs | default dict)) "serviceAccountName" $name }}
{{- $_ = set $pod "extraVolumes" (concat (include "concordat.kubernetesVolume" . | fromYamlArray) ($pod.extraVolumes | default list)) }}
{{- $_ = set $pod "extraVolumeMounts" (prepend ($pod.extraVolumeMounts | default list) (dict "name" "kubernetes" "mountPath" $account "readOnly" true)) }}
{{- $spec := include "concordat.commandPod" (dict "root" . "name" "credentials" "pod" $pod "command" $command) | fromYaml }}
{{- /* Kubernetes would expand $(NAME) in the plan. */}}
{{- $create := set (first $spec.containers) "args" (list (omit $plan "copies" | toJson | replace "$" "$$")) }}
{{- /* A copy may fail for minutes. Only it is repeated then, so that this job does not undo the access file of a later rendering. */}}
{{- if $plan.copies }}
{{- $copy := mergeOverwrite (deepCopy $create) (dict "name" "copies" "args" (list (omit $plan "hosts" "callers" "tokens" | toJson | replace "$" "$$"))) }}
{{- $_ = set $spec "initContainers" (append ($spec.initContainers | default list) $create) }}
{{- $_ = set $spec "containers" (prepend (rest $spec.containers) $copy) }}
{{- end }}
{{- $spec = set $spec "restartPolicy" "OnFailure" | toYaml }}
{{- $podMetadata := include "concordat.podMetadata" (dict "root" . "pod" $pod "component" "credentials") }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" . "name" (printf "%s-%s" $name (print $podMetadata $spec | sha256sum | trunc 8)) "labels" (dict "app.kubernetes.io/component" "credentials") "annotations" $hook) | nindent 2 }}
spec:
  # kubectl runs a job again only after it has been deleted.
  ttlSecondsAfterFinished: 30
  template:
    metadata: {{- $podMetadata | nindent 6 }}
    spec:
      {{- $spec | nindent 6 }}
{{- end }}
{{- end }}
