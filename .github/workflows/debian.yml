# Runs tests as root on Debian 12, because Ubuntu has no suitable packages of User-mode Linux and Chromium.
name: Tests on Debian

on:
  workflow_call:
    inputs:
      name:
        description: A shard of the gate, or a part of the long tests
        type: string
        required: true
      command:
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    name: ${{ inputs.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests create loop devices, and need a /tmp that is not an overlay.
      options: --privileged --init --volume /dev:/dev --volume /tmp
    steps:
      # Without Git, the checkout would not be a repository.
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates curl bzip2
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: micromamba create -y -p /opt/python -c conda-forge python=3.15 pip && echo /opt/python/bin >> "$GITHUB_PATH"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - if: inputs.name == 'arm64'
        run: apt-get install -y -qq mmdebstrap
      - if: inputs.name == 'deploy'
        uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - if: inputs.name == 'deploy'
        run: GOBIN=/usr/local/bin go install github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity@v5.6.0
      - run: ${{ inputs.command }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: times-${{ inputs.name }}
          path: target/test-times.tsv
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.name }}
          path: |
            target/test.log
            **/target/surefire-reports
