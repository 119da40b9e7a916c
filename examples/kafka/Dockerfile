# The consumer with interlok-ha, for docs/kubernetes.md#shards. Build it in the top folder of the repository:
#
#   docker build -t consumer:1 -f examples/kafka/Dockerfile .
FROM golang:1.27 AS programs
COPY . /src
ENV CGO_ENABLED=0
RUN go -C /src build -trimpath -ldflags='-s -w' -o /programs/interlok-ha ./cmd/interlok-ha
RUN go -C /src/examples/kafka build -trimpath -ldflags='-s -w' -o /programs/consumer .
RUN mkdir /licences && cp /src/LICENSE /licences/ && sh /src/packaging/licences.sh >/licences/THIRD_PARTY_LICENSES
RUN sh /src/packaging/licences.sh examples/kafka >/licences/THIRD_PARTY_LICENSES.consumer

# Backup and restore need sh, cat, rm and sleep.
FROM busybox:1.37
COPY --from=programs /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=programs /programs /usr/local/bin
COPY --from=programs /licences /usr/share/doc/interlok-ha
USER 65532:65532
