#!/usr/bin/env bash
# Fills build/dist/tested/bin with the programs of `make archive`, and with links to the test tools.
# Tests look for those tools beside the server. The copy keeps them out of the archive's folder.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../build"

rm -rf dist/tested
cp -a dist/root dist/tested
for program in "$PWD"/bin/*; do
    [ -e "dist/tested/bin/${program##*/}" ] || ln -s "$program" dist/tested/bin
done
