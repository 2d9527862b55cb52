# Every key that a config file of d3ad7495 can have, for all commands or below one command's name.
provider: simulated
state: day.json
scenario: weather.yaml
armUrl: http://127.0.0.1:1
armCa: emulator/ca.pem
lease: file
leaseSeconds: 30
stateDir: kept
logFormat: json
color: never
verbose: 1
server: http://127.0.0.1:1
specs: [fleets/]
output: json
allowGroup: [web-rg]
prices: prices.json
reason: planned work
owner: ana
init: {subnet: subnet-id, sshKey: key.pub}
import: {subscription: 00000000-0000-0000-0000-000000000000, outputDir: imported}
validate: {format: sarif, effective: true}
reconcile: {dryRun: true, untilConverged: true, timeout: 1800, observed: seen.json, base: main, out: plan.json, apply: old.json, audit: trail.jsonl, approve: [abc], detailedExitcode: true, output: markdown}
run:
  listen: "127.0.0.1:9999"
  allowedHosts: [status.example.com]
  resync: 120
  source: plain
  ref: main
  dryRun: true
  audit: trail.jsonl
  approve: [abc]
  speed: 2
  actionTokens: tokens
  userHeader: X-Forwarded-User
  trustedProxy: [127.0.0.1]
  actionUsers: [ana, ben]
  noticeListen: "127.0.0.1:9997"
  noticeCa: emulator/ca.pem
  noticeSigner: metadata.azure.cn
  earlyNoticePercent: 20
diff: {output: text}
apply: {dryRun: true, untilConverged: true}
approve: {dryRun: true}
scale: {replicas: 4, min: 3, for: 2h, "yes": true}
pause: {dryRun: true}
resume: {dryRun: true}
rollout: {dryRun: true}
get: {noHeaders: true, watch: true, interval: 3, selector: team=pay, sortBy: .name, types: Warning, ports: true, output: wide, query: "[].name"}
top: {interval: 5, selector: team=pay}
describe: {output: yaml, query: fleet}
explain: {audit: trail.jsonl}
observe: {output: text}
images: {output: text}
wait: {for: condition=Ready, timeout: 5, selector: team=pay}
hold: {dryRun: true}
release: {dryRun: true}
drain: {dryRun: true}
replace: {dryRun: true}
quarantine: {dryRun: true}
start: {dryRun: true}
stop: {dryRun: true}
deallocate: {dryRun: true}
restart: {dryRun: true}
redeploy: {dryRun: true}
reimage: {dryRun: true}
emulator: {host: 127.0.0.1, port: 9998, http: true, certificates: ca, speed: 3, throttle: "off", seed: 4, traffic: traffic, strict: true}
simulate: {hours: 2, seed: 3, resync: 90, load: load.csv, rules: hpa, startup: 4, loseZone: "2"}
audit:
  drift: {fleet: web}
  show: {fleet: web, instance: web-000001}
  verify: {head: ["1:00"], archived: true}
evidence: {out: case.zip, audit: trail.jsonl, stateDir: kept}
export: {format: terraform}
config:
  view: {origins: true}

hooks:
  sessions: {command: [sessions, --quiet], passEnv: [REGION], timeoutSeconds: 5, quietSeconds: 60}
  smoke: {url: "https://127.0.0.1:1/check", tokenEnv: SMOKE_TOKEN, caFile: emulator/ca.pem}
  voters: {url: "http://127.0.0.1:1/admit", tokenFile: token}
metrics:
  cpu: {prometheus: "https://127.0.0.1:1", query: 'cpu{fleet="{fleet}"}', perMember: instance, tokenFile: token, caFile: emulator/ca.pem}
  requests: {prometheus: "http://127.0.0.1:1", query: requests, tokenEnv: PROMETHEUS_TOKEN, average: true, timeoutSeconds: 3}
  vm-cpu: {azureMonitor: "{set}", metric: Percentage CPU, aggregation: Average, namespace: Microsoft.Compute/virtualMachineScaleSets, perMember: VMName}
  queue: {azureMonitor: "{set}", metric: Messages, aggregation: Total, filter: "EntityName eq '{fleet}'"}
  backlog: {file: "/var/lib/backlog/{fleet}-{pool}.json", perMember: true, fleets: [web, batch-rg/batch]}
  players: {exec: [players, "{fleet}"], passEnv: [REGION], perMember: true}
notify:
  platform: {format: Slack, urlEnv: SLACK_WEBHOOK}
  office: {format: Teams, urlEnv: TEAMS_WEBHOOK, timeoutSeconds: 5}
  on-call: {format: PagerDuty, url: "https://127.0.0.1:1/v2/enqueue", tokenEnv: PAGERDUTY_KEY, events: [RolledBack, Stalled], selector: env=prod}
  tickets: {format: Json, url: "https://127.0.0.1:1/tickets", tokenFile: token, caFile: emulator/ca.pem, events: [ApprovalNeeded, Retiring]}
maxFleetsRolling: 5
waves:
  - {match: env=dev, bakeHours: 24}
  - {match: ""}
budgets:
  - {match: team=pay, maxHourlyCost: 40.5}
paid:
  - {size: Standard_D4s_v5, region: westeurope, count: 20}
