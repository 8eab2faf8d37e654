# Where `make in-container` runs its goals. They install the other packages that they need.
ARG BASE=debian:bookworm@sha256:813017f3d62be4b5891a7acca6a01bdcd4b8513daa81b1ab99d3a50385b26931
ARG MICROMAMBA=mambaorg/micromamba:2.3.3@sha256:800e7ade3ffe29c9a9ac2026163131495f8197c3852e572c5835beb4e8a33cd6

FROM ${MICROMAMBA} AS micromamba

# For a workflow that runs scripts/toolchain.sh outside a container.
FROM scratch AS installer
COPY --from=micromamba /bin/micromamba /

FROM ${BASE} AS base
# The mounted checkout belongs to another user, which Git refuses by default.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates git make rsync && \
    git config --system safe.directory /src
COPY --from=micromamba /bin/micromamba /usr/local/bin/
WORKDIR /setup
COPY scripts/toolchain.sh scripts/
COPY third_party/pinned.sh third_party/tools-*.lock third_party/
RUN scripts/toolchain.sh && micromamba clean --all --yes
# The pinned Python would trust only its own list of CAs, and not those of the base image.
ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
WORKDIR /src

# Where `make run` and `make test` run without a native build.
FROM base AS dev
COPY scripts/setup.sh /setup/scripts/
RUN PINNED=0 /setup/scripts/setup.sh build
ARG PACKAGES=build
COPY third_party/languages-*.lock /setup/third_party/
RUN PINNED=0 /setup/scripts/setup.sh ${PACKAGES}
ENV PATH=/setup/build/pinned/languages/bin:$PATH

FROM base
