# Build from the root of the repository:
#
#	docker build -f deploy/Dockerfile -t harepost .
#
# Version and commit come from the source. To override them, add
# --build-arg VERSION=1.2.0 --build-arg COMMIT=<hash>.
ARG GO_VERSION=1.27
# Go builds for another platform without emulation. The builder sets BUILDPLATFORM, unless it is
# an old one. Do not declare it with ARG here: up to BuildKit 0.16, that hides its value.
FROM --platform=${BUILDPLATFORM:-linux/amd64} golang:${GO_VERSION} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
ARG COMMIT
ARG TARGETARCH
RUN GOARCH=$TARGETARCH tools/build.sh /out/harepost
RUN mkdir /out/licenses && cp LICENSE /out/licenses/ && tools/licenses.sh /out/harepost >/out/licenses/THIRD-PARTY-LICENSES
RUN mkdir -p /out/root /out/system && mkdir -m 0700 /out/root/data /out/root/backup && mkdir -m 1777 /out/system/tmp

# The image contains only the program, its licenses, the CA certificates, a temporary folder, and
# empty directories for data and backups. A named volume takes its owner from those: the runtime user.
FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/harepost /harepost
COPY --from=build /out/licenses /licenses
# Copy the parents, because some builders do not apply the mode to the top directory.
COPY --from=build /out/system /
COPY --from=build --chown=65532:65532 /out/root /
USER 65532:65532
ENV HAREPOST_DATA_DIR=/data \
    HAREPOST_LISTEN=:8080
VOLUME /data
EXPOSE 8080
STOPSIGNAL SIGTERM
# The image has no shell, so the program checks itself. It finds the server from the
# variables above, HAREPOST_TLS_CERT and HAREPOST_UNIX_SOCKET, or HAREPOST_URL.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/harepost", "health", "--timeout", "4s"]
ENTRYPOINT ["/harepost"]
CMD ["serve"]
