name: Long tests

on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      # The part 'kubernetes' needs cgroup v1, which GitHub's runners lack.
      - id: list
        run: |
          names=$(grep -oE '^[^# ]+' .ci/long-parts | jq -cRn '[inputs] - ["kubernetes"]')
          echo "names=$names" >> "$GITHUB_OUTPUT"

  long:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    uses: ./.github/workflows/debian.yml
    with:
      name: ${{ matrix.part }}
      command: bin/test --long ${{ matrix.part }}
