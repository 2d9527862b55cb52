"""Print the series that Prometheus would have after 90 minutes if the failures of these processes continued."""

import re
import sys
import urllib.request

print(
    "rule_files: [alerts.yaml]\nevaluation_interval: 1m\ntests:\n  - interval: 1m\n    input_series:"
)
for one in sys.argv[1:]:
    name, port = one.split("=")
    text = urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics").read().decode()
    for labels, value in re.findall(r"^evenkeel_fleet_failures\{(.*)\} (\S+)$", text, re.MULTILINE):
        count = int(float(value))
        print(
            f"      - {{series: 'evenkeel_fleet_failures{{{labels}, instance=\"{name}\"}}', values: {count}+{1 if count else 0}x90}}"
        )
print(
    "    alert_rule_test:\n      - {alertname: EvenkeelFleetNotSeen, eval_time: 80m, exp_alerts: []}"
)
