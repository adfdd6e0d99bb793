{{- if not .Values.tls.secret }}
# A CA for coord alone, and the members' certificate. It needs cert-manager.
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "coord.metadata" (dict "root" . "name" "self-signed") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "coord.metadata" (dict "root" . "name" "coord-ca") }}
spec:
  isCA: true
  commonName: coord CA
  secretName: coord-ca
  {{- with include "coord.texts" (list .Values.commonLabels) }}
  secretTemplate: {labels: {{ . }}}
  {{- end }}
  duration: 87600h # 10 years
  privateKey: {algorithm: ECDSA, rotationPolicy: Never} # with a new key, a renewal would replace the CA
  issuerRef: {name: self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "coord.metadata" (dict "root" . "name" "coord-ca") }}
spec:
  ca: {secretName: coord-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "coord.metadata" (dict "root" . "name" "coord-members") }}
spec:
  commonName: coord-members
  secretName: coord-members
  {{- with include "coord.texts" (list .Values.commonLabels) }}
  secretTemplate: {labels: {{ . }}}
  {{- end }}
  duration: 2160h # 90 days
  renewBefore: 1080h # 45 days, before coord status warns
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth] # the default lacks client auth
  dnsNames:
    - "*.member.coord" # the names of the members
    - coord.{{ .Release.Namespace }}.svc
    - coord.{{ .Release.Namespace }}.svc.{{ .Values.tls.clusterDomain }}
    - coord-members.{{ .Release.Namespace }}.svc
    - coord-members.{{ .Release.Namespace }}.svc.{{ .Values.tls.clusterDomain }}
    - "*.coord-members.{{ .Release.Namespace }}.svc"
    - "*.coord-members.{{ .Release.Namespace }}.svc.{{ .Values.tls.clusterDomain }}"
    - localhost
  ipAddresses: [127.0.0.1] # for kubectl exec and port-forward
  issuerRef: {name: coord-ca}
{{- end }}
