{{/* Annotations for Argo CD, which would run Helm's pre-upgrade hooks even on a first install, before their Secrets
exist. The hooks therefore run in its phase Sync, between waves of ordinary objects:

  -4  what the hooks need: Secrets, Kafka certificates, and a trial's servers
  -3  the hooks' configuration and network policies
  -2  the check
  -1  the topics
   0  everything else. The services share one wave, because new SLA pods wait until the old ones are pruned.

Helm and Flux ignore these annotations. */}}
{{- define "garant.beforeHooks" -}}
annotations:
  argocd.argoproj.io/sync-wave: "-4"
{{- end -}}

{{/* The annotations of a hook for Argo CD; takes its wave. */}}
{{- define "garant.hookInWave" -}}
argocd.argoproj.io/hook: Sync
argocd.argoproj.io/sync-wave: {{ . | quote }}
{{- end -}}

{{/* Makes Helm print a hook's log: (list $ "hook-failed"). Flux's helm-controller 1.6 crashes on this annotation, so
only the `helm` command gets it. Programs that use Helm as a library report no git commit. */}}
{{- define "garant.printHookLog" -}}
{{- if (first .).Capabilities.HelmVersion.GitCommit }}helm.sh/hook-output-log-policy: {{ last . }}{{ end -}}
{{- end -}}
