# Backups to a directory, and traces.
backup: {to: /backups, existingClaim: backups}
tracing:
  endpoint: http://collector:4318
  sampler: parentbased_traceidratio
  samplerArg: 0.25
  receivers: true
