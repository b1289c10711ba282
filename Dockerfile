# The service in a small image, as a user without rights.
#
#   docker build -t stock .                                 builds the program inside, from the Rust image
#   cargo build --release -p stock && docker build --target host -t stock .
#                                                           uses the program that the host has built
#
# The second way is for machines without a network inside of builds. Its stage comes first in this file, because builders
# without BuildKit build every stage before the requested one. The host's C library must not be newer than the image's. For
# TLS to databases and lock nodes, mount the certificates of the authorities (SSL_CERT_FILE).

ARG BASE=debian:trixie-slim
ARG RUST=rust:1.100-slim-trixie

FROM ${BASE} AS base
RUN useradd --system --uid 10001 --home-dir /var/lib/stock --create-home stock
USER 10001
WORKDIR /var/lib/stock
EXPOSE 8080
# Other machines can connect to this address, so the service does not start without STOCK_API_TOKEN or STOCK_TOKENS.
ENV STOCK_BIND=0.0.0.0:8080
# A default database would be deleted with the container.
ENV STOCK_CREATE_DEFAULT_DATABASE=off
HEALTHCHECK --interval=5s --timeout=4s --retries=12 CMD ["stock", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["stock"]
CMD ["serve"]

FROM base AS host
ARG PROGRAM=target/release/stock
COPY ${PROGRAM} /usr/local/bin/stock

FROM ${RUST} AS build
WORKDIR /build
COPY . .
RUN cargo build --locked --release -p stock

FROM base AS service
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /build/target/release/stock /usr/local/bin/stock
