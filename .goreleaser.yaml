# The files of a release: "make release VERSION=1.2.3" builds them into dist/, and
# .github/workflows/release.yml publishes them. The same source, Go and goreleaser give the same
# bytes, so every file has a fixed owner, mode and time.
version: 2
project_name: warren
dist: dist

snapshot:
  version_template: '{{ trimprefix .Env.VERSION "v" }}'

before:
  hooks:
    - deploy/packages/stage.sh "{{ .Version }}"

builds:
  - &build
    id: warren
    binary: bin/warren
    main: ./cmd/warren
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]
    env: [CGO_ENABLED=0, GOFLAGS=]
    flags: [-buildvcs=false, -trimpath]
    mod_timestamp: "946684800" # 2000-01-01
    ldflags: ["-s -w -X main.version={{ .Version }}"]
  - {<<: *build, id: warrenctl, binary: bin/warrenctl, main: ./cmd/warrenctl}
  - {<<: *build, id: warrenperf, binary: bin/warrenperf, main: ./cmd/warrenperf}

archives:
  - id: programs
    name_template: &name "warren-{{ .Version }}-{{ .Os }}-{{ .Arch }}"
    wrap_in_directory: true
    builds_info: &program {owner: root, group: root, mode: 0755, mtime: &time "2000-01-01T00:00:00Z"}
    files:
      - src: LICENSE
        info: &text {owner: root, group: root, mode: 0644, mtime: *time}
      - {src: README.md, info: *text}
      - {src: CHANGELOG.md, info: *text}
      - {src: docs/*.md, info: *text}
      - {src: bin/release/completions, dst: completions, info: *text}
      - {src: deploy/warren.conf, strip_parent: true, info: *text}
      - {src: deploy/warren.service, strip_parent: true, info: *text}
      - {src: deploy/rolling-restart.sh, strip_parent: true, info: *program}
  - id: chart
    meta: true
    name_template: "warren-{{ .Version }}-chart"
    formats: [tgz]
    files:
      - {src: bin/release/chart, dst: warren, info: *text}

nfpms:
  - file_name_template: *name
    formats: [deb, rpm]
    section: net
    maintainer: Warren <warren@localhost>
    description: |
      Clustered AMQP 0-9-1 message broker
      Replicates every queue and keeps confirmed messages when a server dies.
      Clients, definitions and scripts for RabbitMQ work unchanged.
    license: Apache-2.0
    bindir: /usr # the binaries' names begin with bin/
    mtime: *time
    rpm: {buildhost: localhost}
    scripts:
      postinstall: deploy/packages/postinstall.sh
      preremove: deploy/packages/preremove.sh
      postremove: deploy/packages/postremove.sh
    overrides:
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [shadow-utils]}
    contents:
      - src: deploy/warren.conf
        dst: /etc/warren/warren.conf
        type: config|noreplace
        file_info: *text
      - {src: deploy/warren.service, dst: /usr/lib/systemd/system/, file_info: *text}
      - {src: deploy/rolling-restart.sh, dst: /usr/share/warren/, file_info: *program}
      - {src: README.md, dst: /usr/share/doc/warren/, file_info: *text}
      - {src: CHANGELOG.md, dst: /usr/share/doc/warren/, file_info: *text}
      - {src: docs/*.md, dst: /usr/share/doc/warren/docs/, file_info: *text}
      - {src: LICENSE, dst: /usr/share/doc/warren/copyright, file_info: *text}
      - src: bin/release/completions/bash/*
        dst: /usr/share/bash-completion/completions/
        file_info: *text
      - src: bin/release/completions/zsh/*
        dst: /usr/share/zsh/vendor-completions/
        file_info: *text
        packager: deb
      - src: bin/release/completions/zsh/*
        dst: /usr/share/zsh/site-functions/
        file_info: *text
        packager: rpm
      - src: bin/release/completions/fish/*
        dst: /usr/share/fish/vendor_completions.d/
        file_info: *text

# The command runs in dist/.
sboms:
  - artifacts: any
    documents: ["warren-{{ .Version }}-sbom.cdx.json"]
    cmd: go
    args: [run, -buildvcs=false, -trimpath, warren/deploy/sbom, "{{ .Version }}", $document, "*/bin/*"]

checksum:
  name_template: "warren-{{ .Version }}-SHA256SUMS"
