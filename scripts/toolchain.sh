#!/usr/bin/env bash
# Puts the pinned GCC, CMake and Python into /usr/local/bin, set up to build on this Debian's or Ubuntu's own
# libraries. The containers and the workflows use it. Needs root and micromamba; the tools stay in /opt/phalanx-tools.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

prefix=/opt/phalanx-tools
PINNED_PREFIX=$prefix third_party/pinned.sh install tools

# conda-forge's own specs add its headers and libraries. These find the system's, in their multiarch folders.
cat >$prefix/system.specs <<END
%include <builtin.specs>

*link:
+ --sysroot=%R

*multilib:
.:../lib:$(uname -m)-linux-gnu ;

END
for name in gcc g++; do
    rm -f /usr/local/bin/$name
    printf '#!/bin/sh\nexec %s -specs=%s --sysroot=/ "$@"\n' $prefix/bin/$name $prefix/system.specs >/usr/local/bin/$name
    chmod 755 /usr/local/bin/$name
done
ln -sf $prefix/bin/{cmake,ctest,python3} /usr/local/bin

# What this GCC compiles needs its run-time libraries.
mkdir -p $prefix/runtime
cp -a $prefix/lib/lib{stdc++,gcc_s,asan,tsan,ubsan}.so.* $prefix/runtime
echo $prefix/runtime >/etc/ld.so.conf.d/00-phalanx-tools.conf
ldconfig
