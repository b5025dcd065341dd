#!/bin/sh
# Installs Rivulet's executable for this machine from a release, after checking it against the release's SHA256SUMS.
#
#   sh install.sh BASE_URL [FOLDER]
#
# BASE_URL is where the files of release.ts lie (https://... or file:///...); FOLDER is /usr/local/bin unless given.
# An executable that is there is replaced in one step, and only by one that runs. A running node is not disturbed.
set -eu

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

platform() {
  case $(uname -m) in
    x86_64 | amd64) cpu=x64 ;;
    aarch64 | arm64) cpu=arm64 ;;
    *) fail "there is no executable for $(uname -m)" ;;
  esac
  case $(uname -s) in
    Darwin) echo "darwin-$cpu" ;;
    Linux) if ldd --version 2>&1 | grep -q musl; then echo "linux-$cpu-musl"; else echo "linux-$cpu"; fi ;;
    *) fail "there is no executable for $(uname -s)" ;;
  esac
}

# Not by wget, which follows a redirect to plain http.
download() {
  curl --fail --silent --show-error --location --proto-redir =https --output "$work/$1" "$base/$1" ||
    fail "cannot download $base/$1"
}

sha256() {
  if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

main() {
  [ $# -eq 1 ] || [ $# -eq 2 ] || fail "usage: sh install.sh BASE_URL [FOLDER]"
  base=${1%/}
  folder=${2:-/usr/local/bin}
  case $base in
    https://* | file://*) ;;
    *) fail "BASE_URL must begin with https:// or file://, as the sums come from there too; got $base" ;;
  esac
  command -v curl >/dev/null || fail "it needs curl (on Alpine: apk add curl)"
  name=rivulet-$(platform).gz
  # Beside its place, so that the last step is a rename.
  { mkdir -p "$folder" && work=$(mktemp -d "$folder/.rivulet.XXXXXX"); } ||
    fail "cannot write to $folder: use sudo, or name another folder"
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM

  download SHA256SUMS
  wanted=$(awk -v name="$name" '$2 == name { print $1 }' "$work/SHA256SUMS")
  [ -n "$wanted" ] || fail "SHA256SUMS does not list $name"
  download "$name"
  found=$(sha256 <"$work/$name")
  [ "$found" = "$wanted" ] || fail "$name must have the SHA-256 $wanted, got $found; nothing was installed"

  gzip -dc "$work/$name" >"$work/rivulet"
  chmod 755 "$work/rivulet"
  version=$("$work/rivulet" --version) || fail "it does not run here (on Alpine: apk add libstdc++; on x64 the processor needs SSE4.2); nothing was installed"
  mv -f "$work/rivulet" "$folder/rivulet"
  echo "Rivulet $version is $folder/rivulet"
}

# Last, so that a download of this script that was cut off does nothing.
main "$@"
