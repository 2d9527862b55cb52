# Two ways to run tests against the emulator. Copy one to .github/workflows, and replace its last step.
name: Tests
on: [push, pull_request]
permissions:
  contents: read
jobs:
  with-the-action:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: OWNER/REPO/deploy/emulator@main  # your copy of Evenkeel; pin a commit
      - run: curl --fail --cacert "$SSL_CERT_FILE" "$AZURE_EMULATOR_URL/evenkeel/clock"

  with-a-service:
    runs-on: ubuntu-latest
    services:
      azure:
        image: registry.example.com/evenkeel-emulator:0.3.0
        ports: ["127.0.0.1:8443:8443"]
    env:
      AZURE_EMULATOR_URL: https://localhost:8443
      ARM_METADATA_HOSTNAME: localhost:8443
    steps:
      - uses: actions/checkout@v5
      # The job starts when the image's health check passes.
      - name: Trust the emulator
        env:
          CONTAINER: ${{ job.services.azure.id }}
        run: |
          docker cp "$CONTAINER:/tmp/emulator/ca.pem" "$RUNNER_TEMP/ca.pem"
          cat /etc/ssl/certs/ca-certificates.crt "$RUNNER_TEMP/ca.pem" > "$RUNNER_TEMP/bundle.pem"
          printf '%s\n' {REQUESTS_CA_BUNDLE,SSL_CERT_FILE,NODE_EXTRA_CA_CERTS}="$RUNNER_TEMP/bundle.pem" \
            {AZURE,ARM}_SUBSCRIPTION_ID=00000000-0000-0000-0000-000000000000 \
            {AZURE,ARM}_TENANT_ID=11111111-1111-1111-1111-111111111111 \
            {AZURE,ARM}_CLIENT_ID=22222222-2222-2222-2222-222222222222 {AZURE,ARM}_CLIENT_SECRET=any >> "$GITHUB_ENV"
      - run: curl --fail --cacert "$SSL_CERT_FILE" "$AZURE_EMULATOR_URL/evenkeel/clock"
