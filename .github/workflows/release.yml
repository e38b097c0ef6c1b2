name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  verify:
    uses: ./.github/workflows/ci.yml

  build:
    needs: verify
    strategy:
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - run: .ci/maven >>"$GITHUB_PATH"
      - name: Check that the tag names the version
        run: grep -qxF "  <version>${GITHUB_REF_NAME#v}</version>" pom.xml
      - name: Import the signing key
        env:
          KEY: ${{ secrets.RELEASE_GPG_KEY }}
          PASSPHRASE: ${{ secrets.RELEASE_GPG_PASSPHRASE }}
        run: |
          export GNUPGHOME=$RUNNER_TEMP/gnupg
          mkdir -m 700 "$GNUPGHOME"
          printenv PASSPHRASE >"$GNUPGHOME/passphrase"
          printf 'pinentry-mode loopback\npassphrase-file %s\n' "$GNUPGHOME/passphrase" >"$GNUPGHOME/gpg.conf"
          printenv KEY | gpg --batch --import
          key=$(gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" { print $10; exit }')
          printf 'GNUPGHOME=%s\nFLAREDB_RELEASE_GPG_KEY=%s\n' "$GNUPGHOME" "$key" >>"$GITHUB_ENV"
      - name: Build and sign
        run: |
          export FLAREDB_RELEASE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY FLAREDB_RELEASE_OWNER=$GITHUB_REPOSITORY_OWNER
          scripts/release.sh release
      - name: Test an application against the release
        run: scripts/verify-release.sh release
      - name: Name the files for download
        run: |
          cd release
          for file in SHA256SUMS*; do mv "$file" "${file/SUMS/SUMS-$(uname -m)}"; done
          # The jars are the same on every platform.
          [ "$(uname -m)" != x86_64 ] || (cd maven && zip -qr "../flaredb-${GITHUB_REF_NAME#v}-maven.zip" . -x '*maven-metadata*')
          rm -r maven
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.os }}
          path: release

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          merge-multiple: true
      - name: Create a draft, which a maintainer publishes
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes "See CHANGELOG.md." ./*
