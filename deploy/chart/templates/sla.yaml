{{- $c := dict "root" . "component" "sla" "user" "sla" "values" .Values.sla "workload" (include "garant.slaName" .) }}
{{- $rules := include "garant.rulesVersion" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $c.workload }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
    garant.ch/rules: {{ $rules | quote }}
spec:
  serviceName: {{ include "garant.name" $c }}-pods
  replicas: {{ .Values.sla.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 2
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
      garant.ch/rules: {{ $rules | quote }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
        garant.ch/rules: {{ $rules | quote }}
      {{- include "garant.podAnnotations" $c | nindent 6 }}
    spec:
      {{- include "garant.scheduling" $c | nindent 6 }}
      {{- include "garant.spread" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" . | nindent 8 }}
      containers:
        - name: sla
          {{- include "garant.container" $c | nindent 10 }}
          args: [run, sla]
          env:
            {{- include "garant.uniqueEnv" (list $c
              (include "garant.env.sla" $c)
              (include "garant.settingsEnv" .Values.sla.settings)
              (include "garant.commonEnv" $c)
            ) | nindent 12 }}
          ports:
            - {name: http, containerPort: 28082}
          {{- include "garant.probes" $c | nindent 10 }}
          volumeMounts:
            {{- include "garant.mounts" $c | nindent 12 }}
      volumes:
        {{- include "garant.volumes" $c | nindent 8 }}
