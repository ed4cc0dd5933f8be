{{- /* `garant archive write` on its schedule, where a location is configured. The next run goes on where one failed. */}}
{{- if .Values.archive.location }}
{{- $c := dict "root" . "component" "archive" "user" "auditor" "values" .Values.archive }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  schedule: {{ .Values.archive.schedule | quote }}
  concurrencyPolicy: Forbid
  # Kubernetes may give up on a CronJob that has missed 100 runs, and counts only those within this time.
  startingDeadlineSeconds: 86400
  jobTemplate:
    spec:
      backoffLimit: 1
      # A pod that waits for a missing Secret fails, too.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            {{- include "garant.podLabels" $c | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "garant.scheduling" $c | nindent 10 }}
          securityContext:
            {{- include "garant.podSecurity" . | nindent 12 }}
          containers:
            - name: archive
              {{- include "garant.container" $c | nindent 14 }}
              args: [archive, write, {{ .Values.archive.location | quote }}, {{ if .Values.archive.quick }}--quick{{ else }}--scheduled{{ end }}]
              env:
                {{- include "garant.uniqueEnv" (list $c
                  (include "garant.kafkaEnv" $c)
                  (include "garant.extraEnv" .Values.archive)
                ) | nindent 16 }}
              {{- with .Values.archive.secret }}
              envFrom:
                - secretRef: {name: {{ . }}}
              {{- end }}
              volumeMounts:
                {{- include "garant.mounts" $c | nindent 16 }}
                {{- if .Values.archive.claim }}
                - {name: archive, mountPath: /archive}
                {{- end }}
          volumes:
            {{- include "garant.volumes" $c | nindent 12 }}
            {{- with .Values.archive.claim }}
            - name: archive
              persistentVolumeClaim: {claimName: {{ . }}}
            {{- end }}
{{- end }}
