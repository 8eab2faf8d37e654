#!/usr/bin/env bash
# Checks that all C files are formatted as .clang-format says, and that comments,
# which it leaves alone, keep to 100 columns too; with --write, formats the files. Another clang-format than 14 would format differently.
set -euo pipefail
export LC_ALL=C.UTF-8

cd "$(dirname "${BASH_SOURCE[0]}")/.."

formatter=
for candidate in clang-format-14 clang-format; do
    if "$candidate" --version 2>/dev/null | grep -q 'version 14\.'; then
        formatter=$candidate
        break
    fi
done
if [ -z "$formatter" ]; then
    echo "format: there is no clang-format 14; make lint and make format install it" >&2
    exit 1
fi

mapfile -d '' files < <(find src cmd test proto -name '*.[ch]' -print0)
if [ "${1:-}" = --write ]; then
    "$formatter" -i "${files[@]}"
else
    "$formatter" --dry-run -Werror "${files[@]}"
    has_long=0
    while read -r file; do
        sed '/clang-format off/,/clang-format on/s/.*//' "$file" |
            grep -nE '^.{101,}$' | sed "s|^|$file:|; s|\$| (over 100 columns)|" && has_long=1
    done < <(grep -lE '^.{101,}$' "${files[@]}")
    exit $has_long
fi
