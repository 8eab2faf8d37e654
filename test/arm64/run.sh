#!/usr/bin/env bash
# Cross-compiles for arm64 against Debian's packages, and runs the unit tests and arm64_test.py under
# qemu. The arm64 libraries are unpacked into build/arm64/root, not installed. Needs the ordinary build.
# TESTS is a regular expression that selects unit tests.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

folder=$PWD/build/arm64
root=$folder/root
if [ ! -d "$root" ]; then
    libraries=$(scripts/setup.sh libraries | paste -sd,)
    rm -rf "$root.new"
    mkdir -p "$root.new"
    mmdebstrap --quiet --variant=extract --architectures=arm64 --include="$libraries" \
        "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$root.new"
    # An absolute symbolic link would lead to this machine's libraries.
    find "$root.new" -type l -lname '/*' -printf '%l\0%p\0' |
        while IFS= read -r -d '' target && IFS= read -r -d '' link; do
            ln -sfnr "$root.new$target" "$link"
        done
    mv "$root.new" "$root"
fi

# Neither Debian nor conda-forge has GCC 16 for this, so Clang compiles, with the run-time files of Debian's GCC.
# That has its own copy of libc's headers, which must not mix with these.
# qemu keeps memory for every address that was ever mapped, so -R limits LMDB's maps of 64 GiB. Each
# map then takes half of what is left, and a test with two nodes needs space for threads after five.
headers="-isystem $root/usr/include/aarch64-linux-gnu -isystem $root/usr/include"
# char is unsigned there.
char_errors="-Werror=tautological-constant-out-of-range-compare -Werror=tautological-unsigned-char-zero-compare"
cmake -S . -B "$folder" -GNinja -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 \
    -DCMAKE_C_COMPILER=clang-22 -DCMAKE_CXX_COMPILER=clang++-22 \
    -DCMAKE_{C,CXX}_COMPILER_{TARGET=aarch64-linux-gnu,EXTERNAL_TOOLCHAIN=/usr} \
    -DCMAKE_SYSROOT="$root" -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
    -DCMAKE_C_FLAGS_RELWITHDEBINFO="-O2 -g1 $headers $char_errors" \
    -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-aarch64;-R;16G;-L;$root" \
    -DPHALANX_UPB_GENERATOR="${PHALANX_UPB_GENERATOR:-$PWD/build/third_party/protoc-gen-upb}" >/dev/null
# The excluded tests start copies of themselves, which qemu cannot do without binfmt_misc.
selected=(-R "${TESTS:-.}" -E 'cli_undo|cli_lease_job')
mapfile -t targets < <(ctest --test-dir "$folder" -N -L unit "${selected[@]}" | sed -n 's,^ *Test .*: unit/,unit_,p')
cmake --build "$folder" --target phalanx-server phalanx "${targets[@]}" -- --quiet

mkdir -p "$folder/emulated"
for program in phalanx-server phalanx; do
    printf '#!/bin/sh\nexec qemu-aarch64 -L "%s" "%s" "$@"\n' "$root" "$folder/bin/$program" \
        >"$folder/emulated/$program"
    chmod +x "$folder/emulated/$program"
done

status=0
ARM64_PROGRAMS=$folder/emulated PYTHONPATH=test/integration PYTHONDONTWRITEBYTECODE=1 \
    python3 test/arm64/arm64_test.py || status=$?
ctest --test-dir "$folder" -L unit "${selected[@]}" --output-on-failure -j"$(nproc)" || status=$?
exit $status
