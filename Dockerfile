# docker build -t phalanx .                    the image
# docker build --target runtime -t phalanx .   the same; the classic builder then skips the tests
# docker build --target test .                 fails if a test fails
# docker build --target symbols -o symbols .   the debug symbols, for stack traces
#
# PHALANX_COMMIT is told by `phalanx version`, since the context has no .git.
#
# The digests name multi-architecture images; update them for each release.
ARG BASE=debian:trixie-slim@sha256:3a39a0592364683e6bab97937b72cad5a8fa6dcbbee90edb3bb48c7f8e94f258
ARG MICROMAMBA=mambaorg/micromamba:2.3.3@sha256:800e7ade3ffe29c9a9ac2026163131495f8197c3852e572c5835beb4e8a33cd6

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS build
WORKDIR /src
# What seldom changes first: packages, then the sources of third parties.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY scripts/setup.sh scripts/
RUN scripts/setup.sh build && scripts/setup.sh package
COPY third_party/ third_party/
RUN third_party/fetch.sh
COPY . .
ARG PHALANX_COMMIT=unknown
RUN make archive DIST_OPTIONS=-DPHALANX_COMMIT=${PHALANX_COMMIT}

FROM ${BASE} AS runtime
COPY scripts/setup.sh /tmp/
# A new volume copies the mode of /data, so it works with any --user and without capabilities.
RUN /tmp/setup.sh runtime && rm -rf /tmp/setup.sh /var/lib/apt/lists/* /var/cache/apt/* && \
    useradd --system --home-dir /data --shell /usr/sbin/nologin phalanx && \
    install -d -o phalanx -g phalanx -m 1777 /data
# The release archive's content: the programs bring their own libraries.
COPY --from=build /src/build/dist/root/ /usr/local/
COPY deploy/start.sh deploy/health.sh /usr/local/bin/
COPY deploy/etcd.sh /usr/local/bin/etcd
# All programs start, so no library is missing.
RUN etcd --version && phalanx-etcd --version && phalanx version
LABEL org.opencontainers.image.title="phalanx" \
      org.opencontainers.image.description="A replicated key-value store on Raft"
VOLUME /data
EXPOSE 9000 8080 7946/udp
STOPSIGNAL SIGTERM
# Bootstrap and elections are no illness: it is healthy while the process is sound.
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s --retries=3 CMD ["/usr/local/bin/health.sh"]
# Starts as root to take over its volume; start.sh then becomes the user phalanx. It passes flags
# to the server, and runs any other command instead of it.
# -s: where another init is there already, as on Fly.io.
ENTRYPOINT ["/usr/bin/tini", "-s", "--", "/usr/local/bin/start.sh"]

FROM scratch AS symbols
COPY --from=build /src/build/dist/symbols/ /

FROM build AS test
RUN scripts/setup.sh test
RUN cmake --build --preset release && \
    ctest --test-dir build -j2 --output-on-failure -L 'unit|paper|script|sim'

# The default target. The classic builder runs every stage before its target, and so the tests too.
FROM runtime
