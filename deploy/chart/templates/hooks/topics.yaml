{{- if and .Values.kafka.topics.apply (eq .Values.mode "production") }}
{{- $c := dict "root" . "component" "topics" "user" "admin" "values" .Values.preflight }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "5"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- include "garant.printHookLog" (list . "hook-failed") | nindent 4 }}
    {{- include "garant.hookInWave" -1 | nindent 4 }}
spec:
  ttlSecondsAfterFinished: 86400
  backoffLimit: 0
  activeDeadlineSeconds: {{ add 120 (int .Values.kafka.waitSeconds) }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "garant.hookScheduling" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" . | nindent 8 }}
      containers:
        - name: topics
          {{- include "garant.container" $c | nindent 10 }}
          args: [platform, topics, apply]
          env:
            {{- include "garant.kafkaEnv" $c | nindent 12 }}
          volumeMounts:
            {{- include "garant.mounts" $c | nindent 12 }}
      volumes:
        {{- include "garant.volumes" $c | nindent 8 }}
{{- end }}
