# The images that the Helm charts and compose.yaml run: programs and the libraries that they load. No shell, no package manager.
#
#   docker build --tag concordat .                               concordatd, concordat and concordat-relay
#   docker build --tag concordat-examples --target examples .    the order, inventory and shipping services, and concordat
#
# Any Debian 12 or 13 does as the base of the build. scripts/release replaces the two build stages by its own files.
ARG BASE=debian:13-slim
ARG VERSION=0.10.0

# It installs GCC, CMake and Python, which Debian has only in older versions.
FROM mambaorg/micromamba:2 AS micromamba

FROM ${BASE} AS build
COPY --from=micromamba /bin/micromamba /usr/local/bin/
ENV PATH=/root/.cache/concordat/bin:$PATH
WORKDIR /source
COPY scripts/setup scripts/setup
COPY scripts/install scripts/install
RUN scripts/setup archive librdkafka packaging
COPY . .
RUN cmake --preset release -DCONCORDAT_BUILD_TESTS=OFF \
    && cmake --build build/release --parallel "$(scripts/compile-jobs)" --target concordatd concordat concordat-relay concordat_launcher \
    && python3 -B scripts/package_image.py build/release /image

FROM build AS build-examples
RUN cmake --build build/release --parallel "$(scripts/compile-jobs)" --target order_service inventory_service shipping_service \
    && python3 -B scripts/package_image.py --examples build/release /examples

FROM scratch AS examples
ARG VERSION
LABEL org.opencontainers.image.title="Concordat examples" \
    org.opencontainers.image.description="The order, inventory and shipping services of Concordat's example shop" \
    org.opencontainers.image.version="${VERSION}"
COPY --from=build-examples /examples /
USER 10001:10001
EXPOSE 8080
CMD ["/usr/bin/order-service", "--help"]

# The last stage is the default target.
FROM scratch AS concordat
ARG VERSION
LABEL org.opencontainers.image.title="Concordat" \
    org.opencontainers.image.description="Distributed transaction coordinator with a replicated decision log" \
    org.opencontainers.image.version="${VERSION}"
COPY --from=build /image /
USER 10001:10001
VOLUME /var/lib/concordat
EXPOSE 8700 8701
CMD ["/usr/bin/concordatd", "--config", "/etc/concordat/concordatd.yaml"]
