# One static binary, its licenses and an empty data directory, run by an unprivileged user. Any base image works. For an image
# with a shell, use `docker build --build-arg BASE=debian:stable-slim .`
ARG BASE=scratch

# The version of .go-version; a test in tools/release compares them.
FROM golang:1.27.5 AS build
ARG VERSION=
ARG REVISION=
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ENV CGO_ENABLED=0 GOFLAGS="-trimpath -gcflags=all=-dwarf=false"
RUN go build -ldflags "-s -w -X main.version=${VERSION} -X main.revision=${REVISION}" -o /out/coord ./cmd/coord \
 && go run -C tools/release ./cmd/licenses /src /out/usr \
 && mkdir -m 1777 /out/data

# tools/release reads the settings of its image from this stage.
FROM ${BASE}
# A named volume takes the mode of /data, so any user can create its private data directory there.
COPY --from=build /out/ /
USER 65532:65532
VOLUME /data
# Below the volume, because a volume's own directory may be open to others, or hold lost+found.
ENV COORD_DATA_DIR=/data/coord
# The default, loopback, can't be reached from outside the container. So a new cluster needs
# COORD_ADMIN_TOKEN_FILE or COORD_INSECURE=true, which the image leaves to its user.
ENV COORD_LISTEN=:7070
ENV COORD_PEER_LISTEN=:7071
# Messages then advise the commands of a container. Not every runtime leaves a marker file.
ENV container=oci
# The ZooKeeper ports are closed unless COORD_ZK_LISTEN=:2181 or COORD_ZK_TLS_LISTEN=:2281 is set.
EXPOSE 7070 7071 2181 2281
STOPSIGNAL SIGTERM
# The check uses the socket in COORD_DATA_DIR, so it needs no address, certificate or token. It must pass without a quorum:
# Docker Swarm publishes a container's name only after the check has passed, and replaces a container that fails it.
# A busy machine delays the checks of all its members at once, so only minutes without a response count. The command waits for a
# third of its --timeout. The start period is for reading a large data directory.
HEALTHCHECK --interval=10s --timeout=1m --retries=6 --start-period=10m CMD ["/coord", "check", "--live", "-q", "--timeout", "90s"]
ENTRYPOINT ["/coord"]
CMD ["serve"]
