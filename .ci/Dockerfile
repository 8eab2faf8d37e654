# Where `make in-container` runs its goals. They install the other packages that they need.
ARG BASE=debian:bookworm@sha256:813017f3d62be4b5891a7acca6a01bdcd4b8513daa81b1ab99d3a50385b26931
FROM ${BASE}
COPY --from=mambaorg/micromamba:2.3.3@sha256:800e7ade3ffe29c9a9ac2026163131495f8197c3852e572c5835beb4e8a33cd6 \
     /bin/micromamba /usr/local/bin/
# The mounted checkout belongs to another user, which Git refuses by default.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates git make && \
    git config --system safe.directory /src
WORKDIR /src
