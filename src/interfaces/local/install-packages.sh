# sh install-packages.sh [--policy FILE] PACKAGE...: installs packages with apt-get, without starting their services. Used by install.ts.
#
# Debian runs policy-rc.d before it starts a service; exit code 101 forbids it. Only the files are needed: RabbitMQ's service would occupy
# port 5672, and its epmd would keep running. The script restores the machine's own policy at the end, also if its caller is killed. A lock
# on the directory keeps two installations from overwriting each other's policy.
set -eu
policy=/usr/sbin/policy-rc.d
if [ "$1" = --policy ]; then policy=$2; shift 2; fi
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
kept=$policy.before-muster
if command -v flock >/dev/null; then exec 9<"${policy%/*}"; flock 9; fi
exists() { [ -e "$1" ] || [ -L "$1" ]; }
restore() { rm -f "$policy"; if exists "$kept"; then mv -f "$kept" "$policy"; fi; }
trap restore EXIT
trap 'exit 130' HUP INT TERM
if exists "$policy" && ! exists "$kept" && ! grep -qs 'muster: temporary' "$policy"; then mv "$policy" "$kept"; fi
printf '#!/bin/sh\n# muster: temporary\nexit 101\n' >"$policy"
chmod 755 "$policy"
install() { apt-get -o DPkg::Lock::Timeout=300 install -y -q --no-install-recommends "$@" 9>&-; }
# Lists may be missing (a bare image) or name versions the mirror no longer has: fetch them only if the first try fails.
install "$@" || { apt-get -q update 9>&-; install "$@"; }
