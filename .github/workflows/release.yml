name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  # The portable binary starts on glibc 2.34 only if it is built on Debian 12.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: debian:12
    steps:
      - name: Install git and make
        run: |
          apt-get -qq update
          apt-get -qq -y upgrade
          apt-get -qq -y --no-install-recommends install ca-certificates git make
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Check the tag, and write the release notes
        run: |
          mkdir build
          make/release_notes.sh "$GITHUB_REF_NAME" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >build/notes.md
      - run: make dist
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            build/dist
            build/notes.md
          if-no-files-found: error

  # Only this job can write to the repository, and it runs none of the project's code.
  publish:
    needs: [test, build]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag \
            --title "Flotilla ${GITHUB_REF_NAME#v}" --notes-file notes.md
