{{/* The HTTPRoutes that these values ask for, as a JSON list. `name` is the route's key under httpRoute. */}}
{{- define "garant.routes" -}}
{{- $all := .Values.httpRoute -}}
{{- $routes := list -}}
{{- range $route := list
  (dict "name" "status" "component" "status-public" "port" 28087 "isPublic" true)
  (dict "name" "billing" "component" "billing" "port" 28083)
  (dict "name" "support" "component" "support" "port" 28084)
  (dict "name" "statusApi" "component" "status" "port" 28088)
  (dict "name" "console" "component" "console" "port" 28085)
  (dict "name" "portal" "component" "portal" "port" 28086 "isPublic" true)
  (dict "name" "receiver" "component" "receiver" "port" 28079 "isPublic" true)
-}}
{{- $own := get $all .name | default dict -}}
{{- $hostnames := $own.hostnames -}}
{{- $parents := $own.parentRefs -}}
{{- if and (eq .name "receiver") ($.Values.receiver).enabled -}}
{{- $hostnames = list (include "garant.receiverHost" $) | compact | default $all.status.hostnames -}}
{{- $parents = $parents | default $all.status.parentRefs -}}
{{- end -}}
{{- if and $all.enabled $hostnames -}}
{{- $routes = append $routes (merge (dict "hostnames" $hostnames "parentRefs" ($parents | default $all.parentRefs)) $route) -}}
{{- end -}}
{{- end -}}
{{ toJson $routes }}
{{- end -}}

{{/* A warning for each staff route that shares a Gateway with a public route, as JSON by the route's name. A Gateway's
listeners share its address, so another listener does not make a route private. */}}
{{- define "garant.routeWarnings" -}}
{{- $routes := include "garant.routes" . | fromJsonArray -}}
{{- $warnings := dict -}}
{{- range $staff := $routes }}{{ range $public := reverse $routes -}}
{{- if and $public.isPublic (not $staff.isPublic) -}}
{{- range $parent := $staff.parentRefs }}{{ range $public.parentRefs -}}
{{- if and (eq .name $parent.name) (eq (.namespace | default $.Release.Namespace) ($parent.namespace | default $.Release.Namespace)) -}}
{{- $_ := set $warnings $staff.name (printf "httpRoute.%s is for staff, but shares the Gateway %q with the public httpRoute.%s. Set httpRoute.%[1]s.parentRefs to a Gateway that only staff can reach." $staff.name .name $public.name) -}}
{{- end -}}
{{- end }}{{ end -}}
{{- end -}}
{{- end }}{{ end -}}
{{ toJson $warnings }}
{{- end -}}
