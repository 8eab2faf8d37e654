#!/usr/bin/env bash
# Installs test/requirements.txt into build/python, a virtual environment of the python3 in PATH.
# It does nothing if that environment is current.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

folder=$PWD/build/python
# Its programs contain their path.
stamp="$folder $(python3 --version) $(cat .python-version test/requirements.txt | sha256sum)"
if [ -x "$folder/bin/python3" ] && [ "$(cat "$folder/stamp" 2>/dev/null)" = "$stamp" ]; then
    exit
fi

echo "setup: installing test/requirements.txt into build/python"
rm -rf "$folder"
python3 -m venv "$folder"
"$folder/bin/python3" -m pip install --quiet --disable-pip-version-check --requirement test/requirements.txt
echo "$stamp" >"$folder/stamp"
