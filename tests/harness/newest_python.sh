#!/usr/bin/env bash
# Prints the Python for the development environment: 3.14, with which the tests are faster than with 3.11.
# If it is not installed, micromamba gets it from conda-forge into the directory $1. Without both, it is python3.
set -u
version=3.14
directory=$1

# A shim of pyenv exists even if its version is not selected.
for python in "python$version" "$directory/bin/python"; do
  if "$python" -c 'import ensurepip' 2>/dev/null; then
    echo "$python"
    exit
  fi
done
if command -v micromamba >/dev/null; then
  echo "installing Python $version into $directory ..." >&2
  if micromamba create --quiet --yes --prefix "$directory" --channel conda-forge "python=$version" >&2; then
    echo "$directory/bin/python"
    exit
  fi
  echo "Python $version cannot be installed: using python3" >&2
fi
echo python3
