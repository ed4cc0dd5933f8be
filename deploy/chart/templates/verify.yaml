{{- /* `garant verify` every night. The job fails where something differs or could not be read. */}}
{{- if .Values.verify.schedule }}
{{- $c := dict "root" . "component" "verify" "user" "auditor" "values" .Values.verify }}
{{- $billing := include "garant.secret" (dict "root" . "component" "billing") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  schedule: {{ .Values.verify.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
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
            - name: verify
              {{- include "garant.container" $c | nindent 14 }}
              args: [verify, --processes, "1", --known, /etc/garant/verify/known]
              env:
                {{- include "garant.uniqueEnv" (list $c
                  (include "garant.secretEnv" (dict "name" "GARANT_BILLING_DATABASE_URL" "secret" $billing "key" "database-url"))
                  (include "garant.databaseCaEnv" $c)
                  (include "garant.kafkaEnv" $c)
                  (include "garant.settingsEnv" .Values.billing.settings)
                  (include "garant.extraEnv" .Values.billing)
                ) | nindent 16 }}
              volumeMounts:
                {{- include "garant.mounts" $c | nindent 16 }}
                {{- include "garant.databaseCaMount" $c | nindent 16 }}
                - {name: known, mountPath: /etc/garant/verify, readOnly: true}
          volumes:
            {{- include "garant.volumes" $c | nindent 12 }}
            {{- include "garant.databaseCaVolume" $c | nindent 12 }}
            - name: known
              configMap:
                name: {{ include "garant.name" $c }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
data:
  known: {{ .Values.verify.known | quote }}
{{- end }}
