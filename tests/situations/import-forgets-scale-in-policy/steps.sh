url=$EMULATOR_URL; group=$url/subscriptions/11111111-2222-3333-4444-555555555555/resourceGroups/rg
arm() { curl -s -H 'Authorization: Bearer x' -H 'Content-Type: application/json' "$@"; }
later() { curl -s -o /dev/null $url/evenkeel/clock --data '{"advance": 120}'; }
arm -o /dev/null -X PUT "$group?api-version=2022-09-01" -d '{"location": "westeurope"}'
set="$group/providers/Microsoft.Compute/virtualMachineScaleSets/app?api-version=2024-07-01"
names() { arm "$group/providers/Microsoft.Compute/virtualMachines?api-version=2024-07-01" | python3 -c 'import json,sys; print(*(v["name"] for v in json.load(sys.stdin)["value"]))'; }
arm -o /dev/null -X PUT "$set" -d @set.json; later; oldest=$(names)
sed -i 's/"capacity": 1/"capacity": 2/' set.json; arm -o /dev/null -X PUT "$set" -d @set.json; later
evenkeel import rg/app --subscription 11111111-2222-3333-4444-555555555555 > app.yaml 2> said.txt
evenkeel reconcile app.yaml > adopt.txt 2>&1; later
sed -i 's/^  replicas: 2/  replicas: 1/' app.yaml
evenkeel reconcile app.yaml > shrink.txt 2>&1; later
token=$(grep -oE -m 1 'approve [0-9a-f]{12}' shrink.txt | cut -d' ' -f2)
[ -n "$token" ] && evenkeel reconcile app.yaml --approve $token > approved.txt 2>&1; later
echo "oldest: $oldest; left: $(names)"
[ "$(names)" = "$oldest" ] && echo "policy kept"
