# Hook for https://pre-commit.com, described in docs/guides/gitops.md.
- id: evenkeel-validate
  name: validate Evenkeel specs
  description: Reports all errors in all specs. Needs neither network nor an Azure account.
  entry: evenkeel validate
  language: python
  language_version: python3.15
  # Validates the whole directory instead of the changed files, because two specs can name the same scale set.
  # For specs in another directory, set `files` and `args`.
  files: ^specs/
  args: [specs/]
  pass_filenames: false
  require_serial: true
