# The image that the Helm chart runs: the three programs and the libraries that they load. No shell, no package manager.
#
#   docker build --tag concordat .
#
# Any Debian 12 or 13 does as the base of the build.
ARG BASE=debian:12-slim

FROM ${BASE} AS build
WORKDIR /source
COPY scripts/setup scripts/setup
COPY scripts/install scripts/install
RUN scripts/setup programs packaging
COPY . .
RUN cmake --preset release -DCONCORDAT_BUILD_TESTS=OFF \
    && cmake --build build/release --target concordatd concordat concordat-relay \
    && scripts/image-files build/release /image

FROM scratch
ARG VERSION=0.5.0
LABEL org.opencontainers.image.title="Concordat" \
    org.opencontainers.image.description="Distributed transaction coordinator with a replicated decision log" \
    org.opencontainers.image.version="${VERSION}"
COPY --from=build /image /
USER 10001:10001
VOLUME /var/lib/concordat
EXPOSE 8700 8701
CMD ["/usr/bin/concordatd", "--config", "/etc/concordat/concordatd.yaml"]
