state: region.json
stateDir: state
audit: audit.jsonl
