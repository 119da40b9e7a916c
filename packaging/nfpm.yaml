name: interlok-ha
version: ${VERSION}
arch: ${ARCH}
maintainer: The interlok-ha maintainers <maintainers@interlok-ha.invalid>
homepage: https://github.com/interlok-ha/interlok-ha
license: Apache-2.0
section: admin
description: |-
  runs a service on exactly one of a few machines
  When that machine or the service fails, another one takes over and knows
  what was in flight. No etcd, Consul or Kubernetes is needed.
umask: 0o022
contents:
  - {src: interlok-ha, dst: /usr/bin/interlok-ha}
  - {src: man, dst: /usr/share/man/man1, type: tree}
  - {src: completion/interlok-ha.bash, dst: /usr/share/bash-completion/completions/interlok-ha}
  - {src: completion/_interlok-ha, dst: /usr/share/zsh/vendor-completions/_interlok-ha, packager: deb}
  - {src: completion/_interlok-ha, dst: /usr/share/zsh/site-functions/_interlok-ha, packager: rpm}
  - {src: completion/interlok-ha.fish, dst: /usr/share/fish/vendor_completions.d/interlok-ha.fish}
  - {src: interlok-ha.service, dst: /usr/lib/systemd/system/interlok-ha.service}
  - {src: interlok-ha@.service, dst: /usr/lib/systemd/system/interlok-ha@.service}
  - {src: bootstrap.properties, dst: /etc/interlok-ha/bootstrap.properties, type: config|noreplace}
  - {src: interlok-ha.default, dst: /etc/default/interlok-ha, type: config|noreplace}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/interlok-ha.conf, type: config|noreplace, packager: deb}
  - {src: java/interlok-ha-profiler.jar, dst: /usr/share/java/interlok-ha-profiler.jar}
  - {src: alerts.yml, dst: /usr/share/doc/interlok-ha/alerts.yml}
  - {src: grafana.json, dst: /usr/share/doc/interlok-ha/grafana.json}
  - {src: LICENSE, dst: /usr/share/doc/interlok-ha/copyright}
  - {src: THIRD_PARTY_LICENSES, dst: /usr/share/doc/interlok-ha/THIRD_PARTY_LICENSES}
scripts:
  postinstall: ../../packaging/postinstall.sh
  preremove: ../../packaging/preremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [shadow-utils]
rpm:
  buildhost: localhost
