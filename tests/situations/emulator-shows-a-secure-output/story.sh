group=$EMULATOR_URL/subscriptions/00000000-0000-0000-0000-000000000000/resourcegroups/rg
deployment="$group/providers/Microsoft.Resources/deployments/d?api-version=2021-04-01"
send() { curl -s --noproxy '*' -H 'Authorization: Bearer x' "$@"; }
send -X PUT "$group?api-version=2021-04-01" -d '{"location":"westeurope"}' > /dev/null
send -X PUT "$deployment" -d @deployment.json
for _ in $(seq 100); do send "$deployment" | grep -q Succeeded && break; sleep 0.1; done
echo "GET: $(send "$deployment")"
