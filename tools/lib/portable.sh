# shellcheck shell=bash
# The tarball and the image of tools/package. Both hold the binaries of the Debian package.

# The libraries that the tarball takes from the host: glibc with its libgcc_s, OpenSSL and Kerberos.
host_libraries='^(ld-linux.*|lib(c|m|gcc_s|ssl|crypto|gssapi_krb5|krb5|k5crypto|com_err))\.so'
header_packages=(libasio-dev libcli11-dev libexpected-dev nlohmann-json3-dev)

# Prints the paths of all libraries that these files load.
libraries_of() { LD_LIBRARY_PATH=$library_path ldd "$@" | grep -oP '/\S+(?= \(0x)' | sort -u; }
needed_by() { LC_ALL=C readelf --dynamic "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p' | sort -u; }

# Prints the Debian packages of these files, which dpkg may know with or without /usr.
packages_of() {
  local file
  for file in $(realpath "$@"); do
    { dpkg-query --search "$file" 2>/dev/null || dpkg-query --search "${file#/usr}"; } |
      awk -F: '!/^(local )?diversion/ {print $1}'
  done
}

# add_notices DIRECTORY PACKAGE...
add_notices() {
  local notices=$1/third-party package
  shift
  mkdir -p "$notices"
  for package in "$@"; do cp "/usr/share/doc/$package/copyright" "$notices/$package.copyright"; done
  cp -rL /usr/share/common-licenses conf/tarball/README "$notices"
  dpkg-query --show --showformat '${source:Package}=${source:Version}\n' "$@" >>"$notices/SOURCES"
  sort -u -o "$notices/SOURCES" "$notices/SOURCES"
}

# make_portable FROM TO: copies an installed prefix without the client library, and adds the libraries
# that a host may lack. The binaries look for them in lib/topod.
make_portable() {
  local from=$1 to=$2 library bundled=()
  mkdir -p "$to/lib"
  cp -rL "$from"/{bin,share} "$to"
  cp -r "$from"/lib/{systemd,sysusers.d,topod} "$to/lib"
  for library in $(needed_by "$to"/bin/topo{d,ctl,bench} | grep -vE "$host_libraries"); do
    [ ! -e "$to/lib/topod/$library" ] || continue
    bundled+=("$(libraries_of "$from"/bin/topo{d,ctl,bench} | grep -F "/$library")")
    cp "${bundled[-1]}" "$to/lib/topod"
  done
  # shellcheck disable=SC2046
  add_notices "$to/share/doc/topod" "${header_packages[@]}" $(packages_of "${bundled[@]}")
}

archive() { tar --create --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$epoch" "$@"; }

# make_tarball PREFIX FILE
make_tarball() {
  local top
  top=$(basename "$2" .tar.gz)
  make_portable "$1" "$work/$top"
  cp conf/tarball/topod-install "$work/$top/bin"
  sed -i 's|file:///usr/share/|file:///usr/local/share/|' "$work/$top/share/topod/prometheus/topod_alerts.yml"
  (cd "$work/$top" && find . -type f -printf '%P\0' | LC_ALL=C sort -z | xargs -0 sha256sum) >"$work/sums"
  mv "$work/sums" "$work/$top/lib/topod/SHA256SUMS"
  archive --mode=u=rwX,go=rX -C "$work" "$top" | gzip -n >"$2"
  local glibc
  glibc=$(objdump -p "$work/$top"/{bin/topo{d,ctl,bench},lib/topod/lib*} | grep -oP 'GLIBC_\K2[.0-9]+' |
    sort -V | tail -n 1)
  [ "$glibc" = 2.34 ] ||
    echo "tools/package: this tarball needs glibc $glibc. One built on Debian 12 needs only 2.34" >&2
}

# make_image PREFIX FILE TAG: an OCI archive. conf/kubernetes/Containerfile repeats its settings.
make_image() {
  local image=$work/image layout=$work/layout path applet created
  created=$(date -u -d "@$epoch" +%FT%TZ)
  make_portable "$1" "$image/usr"
  rm -r "$image"/usr/lib/{systemd,sysusers.d}
  mkdir -p "$image"/{dev,proc,sys,run,etc/topod,var/lib}
  # Any uid can write here, because OpenShift chooses its own.
  mkdir -m 1777 "$image/tmp" "$image/var/lib/topod"
  ln -s usr/bin "$image/bin"
  ln -s usr/lib "$image/lib"

  # Old PKCS12 files need OpenSSL's legacy provider. glibc itself has the NSS modules files and dns.
  local files=("$(pkg-config --variable=modulesdir libcrypto)/legacy.so" "$(command -v busybox)")
  for path in $(libraries_of "$1"/bin/topo{d,ctl,bench} "${files[@]}" 2>/dev/null); do
    [ -e "$image/usr/lib/topod/${path##*/}" ] || files+=("$path")
  done
  for path in "${files[@]}"; do install -D "$path" "$image$path"; done
  for applet in $(busybox --list); do
    [ -e "$image/bin/$applet" ] || ln -s busybox "$image/bin/$applet"
  done
  # shellcheck disable=SC2046
  add_notices "$image/usr/share/doc/topod" $(packages_of "${files[@]}")

  cp conf/topod.cfg "$image/etc/topod"
  printf '%s\n' root:x:0:0::/:/bin/sh topod:x:10001:10001::/var/lib/topod:/bin/sh >"$image/etc/passwd"
  printf '%s\n' root:x:0: topod:x:10001: >"$image/etc/group"
  printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' >"$image/etc/nsswitch.conf"

  chmod -R a+rX "$image"
  archive -f "$work/layer.tar" -C "$image" .
  umoci init --layout "$layout"
  umoci new --image "$layout:$3"
  umoci raw add-layer --image "$layout:$3" --history.created "$created" "$work/layer.tar"
  umoci config --no-history --image "$layout:$3" --created "$created" \
    --config.user 10001:10001 --config.volume /var/lib/topod --config.stopsignal SIGTERM \
    --config.exposedports={2181,2888,7000,8080}/tcp --config.env PATH=/usr/bin \
    --config.entrypoint topod --config.cmd={--data-dir,/var/lib/topod,--client-port,2181}
  umoci gc --layout "$layout"
  archive --mode=u=rwX,go=rX -f "$2" -C "$layout" oci-layout index.json blobs
}
