# The shop with interlok-ha, for docs/kubernetes.md. Build it in the top folder of the repository:
#
#   docker build -t shop:1 -f examples/fastapi/Dockerfile .
FROM golang:1.27 AS program
COPY . /src
RUN CGO_ENABLED=0 go -C /src build -trimpath -ldflags='-s -w' -o /interlok-ha ./cmd/interlok-ha
RUN mkdir /licences && cp /src/LICENSE /licences/ && sh /src/packaging/licences.sh >/licences/THIRD_PARTY_LICENSES

FROM python:3.15-slim
COPY clients/python /tmp/interlok-ha
COPY --chown=65532:65532 examples/fastapi/requirements.txt examples/fastapi/shop.py examples/fastapi/partner.py /app/
RUN pip install --no-cache-dir -r /app/requirements.txt /tmp/interlok-ha && rm -r /tmp/interlok-ha
COPY --from=program /interlok-ha /usr/local/bin/
COPY --from=program /licences /usr/share/doc/interlok-ha
WORKDIR /app
USER 65532:65532
