{{- if include "garant.trial" . }}
{{- $c := dict "root" . "component" "trial-demo" "user" "operator" "values" .Values.trial.demo "image" .Values.trial.image }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
      {{- include "garant.podAnnotations" $c | nindent 6 }}
    spec:
      {{- include "garant.scheduling" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" . | nindent 8 }}
      containers:
        # No probes: `garant demo break` closes its ports, and it must stay broken and in its Service.
        - name: trial-demo
          {{- include "garant.container" $c | nindent 10 }}
          args: [demo, serve, --host, 0.0.0.0]
          env:
            {{- include "garant.env.demo" $c | nindent 12 }}
          ports:
            - {name: http, containerPort: 28080}
            - {name: tcp, containerPort: 28081}
          volumeMounts:
            {{- include "garant.mounts" $c | nindent 12 }}
      volumes:
        {{- include "garant.volumes" $c | nindent 8 }}
---
# Without an address of its own: pings reach the pod itself.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "garant.selector" $c | nindent 4 }}
  ports:
    - {name: http, port: 28080, targetPort: http}
    - {name: tcp, port: 28081, targetPort: tcp}
{{- if .Values.trial.demo.start }}
{{- $s := dict "root" . "component" "trial-demo-start" "user" "operator" "values" .Values.trial.demo "image" .Values.trial.image }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "garant.name" $s }}
  labels:
    {{- include "garant.labels" $s | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- include "garant.printHookLog" (list . "hook-failed") | nindent 4 }}
    argocd.argoproj.io/hook: PostSync
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 600
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $s | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "garant.scheduling" $s | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" . | nindent 8 }}
      containers:
        - name: trial-demo-start
          {{- include "garant.container" $s | nindent 10 }}
          args: [demo, start]
          env:
            {{- include "garant.env.demo" $s | nindent 12 }}
          volumeMounts:
            {{- include "garant.mounts" $s | nindent 12 }}
      volumes:
        {{- include "garant.volumes" $s | nindent 8 }}
{{- end }}
{{- end }}
