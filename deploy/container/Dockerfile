# A small image with the binary, CA certificates, and the programs that health checks use. From the root of the repository:
#
#	docker build -f deploy/container/Dockerfile -t catena .
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w" -o /out/catena ./cmd/catena

FROM alpine:3.22
RUN apk add --no-cache bash ca-certificates curl
# New volumes take the owner and the mode of the directories that they cover, so `server /data` works under any uid.
# Older compose files keep a token in /join.
RUN mkdir -p /data/1 /data/2 /data/3 /state /join && chown -R 65532:65532 /data /state /join && chmod 777 /data /state \
 && ln -s /catena /usr/bin/catena && ln -s /catena /usr/bin/minio
COPY deploy/container/mc /usr/bin/mc
COPY --from=build /out/catena /catena
USER 65532:65532
ENV CATENA_S3=[::]:9000 CATENA_STATE_DIR=/state
EXPOSE 9000
VOLUME ["/data/1", "/data/2", "/data/3", "/state"]
HEALTHCHECK --interval=10s --start-period=30s CMD ["/catena", "healthcheck"]
ENTRYPOINT ["/catena"]
CMD ["server", "/data/1", "/data/2", "/data/3"]
