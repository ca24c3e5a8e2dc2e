# A small image with nothing but the binary. From the root of the repository:
#
#	docker build -f deploy/container/Dockerfile -t catena .
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w" -o /out/catena ./cmd/catena \
 && mkdir -p /out/data/1 /out/data/2 /out/data/3 /out/state /out/join

FROM scratch
# New volumes take the owner of the directories that they cover. /join is for the token in deploy/compose.
COPY --from=build --chown=65532:65532 /out/ /
USER 65532:65532
ENV CATENA_S3=[::]:9000 CATENA_STATE_DIR=/state
EXPOSE 9000
VOLUME ["/data/1", "/data/2", "/data/3", "/state"]
HEALTHCHECK --interval=10s --start-period=30s CMD ["/catena", "healthcheck"]
ENTRYPOINT ["/catena"]
CMD ["server", "/data/1", "/data/2", "/data/3"]
