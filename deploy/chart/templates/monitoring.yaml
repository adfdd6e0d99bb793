{{- if .Values.monitoring.enabled }}
{{- if not .Values.tls.secret }}
# Prometheus signs in with this certificate.
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "coord.metadata" (dict "root" . "name" "coord-prometheus") }}
spec:
  commonName: prometheus
  secretName: coord-prometheus
  {{- with include "coord.texts" (list .Values.commonLabels) }}
  secretTemplate: {labels: {{ . }}}
  {{- end }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, client auth]
  issuerRef: {name: coord-ca}
{{- end }}
---
# Scrapes every member, ready or not. It needs the Prometheus Operator.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "coord.metadata" (dict "root" . "name" "coord" "labels" .Values.monitoring.labels) }}
spec:
  jobLabel: app
  selector: {matchLabels: {app: coord, service: members}}
  endpoints:
    - port: https
      scheme: https
      path: /metrics
      interval: 15s
      tlsConfig:
        serverName: coord.{{ .Release.Namespace }}.svc # the pods' addresses aren't in the certificate
        {{- if .Values.tls.trust }}
        ca: {configMap: {name: {{ quote .Values.tls.trust }}, key: ca.crt}}
        {{- else }}
        ca: {secret: {name: {{ include "coord.tlsSecret" . }}, key: ca.crt}}
        {{- end }}
        cert: {secret: {name: coord-prometheus, key: tls.crt}}
        keySecret: {name: coord-prometheus, key: tls.key}
      relabelings: # the alert rules require that members differ only in the label instance
        - {sourceLabels: [pod], targetLabel: instance}
        - {action: labeldrop, regex: pod}
{{- end }}
