subscription=11111111-2222-3333-4444-555555555555
group=$EMULATOR_URL/subscriptions/$subscription/resourceGroups/rg
arm() { curl -s -H 'Authorization: Bearer x' -H 'Content-Type: application/json' "$@"; }
arm -X PUT "$group?api-version=2022-09-01" -d '{"location": "westeurope"}'
arm -X PUT "$group/providers/Microsoft.Compute/virtualMachineScaleSets/app?api-version=2024-07-01" -d @set.json
curl -s "$EMULATOR_URL/evenkeel/clock" --data '{"advance": 120}'
evenkeel import rg/app --subscription $subscription --output-dir specs
# A change makes the emulator save its state.
arm -X PUT "$group?api-version=2022-09-01" -d '{"location": "westeurope", "tags": {"a": "b"}}'
