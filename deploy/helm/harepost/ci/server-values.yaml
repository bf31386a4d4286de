# One server with files from Secrets, an ingress below a path, and settings of its own.
auth: {existingSecret: tokens, adminTokenKey: admin}
tls: {existingSecret: api-tls}
encryption: {existingSecret: master-keys}
ingress: {enabled: true, host: example.com, pathPrefix: /hooks}
env:
  HAREPOST_LOG_FORMAT: text
  HAREPOST_MAX_DATA_BYTES: 10000000000
  HAREPOST_TRUSTED_ACCOUNTS: true
  HAREPOST_SVIX_JWT_SECRET:
    valueFrom:
      secretKeyRef: {name: tokens, key: jwt-secret}
