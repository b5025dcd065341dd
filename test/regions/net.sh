#!/bin/bash
# Three regions (eu, us, ap) on this machine, for as long as a command runs. Needs Linux, root, and Debian's iproute2,
# vde-switch and vde-wirefilter (not every kernel has netem).
#
#   [TRIP_MS=80] [LOSS_PERCENT=0] net.sh run COMMAND...       COMMAND may be a shell. Within it:
#   net.sh in REGION COMMAND...  |  cut REGION  |  heal REGION  |  burn REGION
#
#   region r: 10.77.r.1 to .3 --- its bridge --- wirefilter, a quarter of the trip each way --- backbone
#                                     |
#                          COMMAND, at 10.77.r.254: it reaches every region without delay, also one that is cut off
#
# Promise: no namespace has a route to the outside. They are removed at the end, with all that runs in them.
set -eu

add_region() {
  local name=$1 r=$2 hub="ip netns exec $REGIONS_NET" space=$REGIONS_NET-$1
  ip netns add "$space"
  $hub ip link add "br-$name" up type bridge
  $hub ip addr add "10.77.$r.254/24" dev "br-$name"
  $hub ip link add "veth-$name" up master "br-$name" type veth peer name eth0 netns "$space"
  for host in 1 2 3; do ip -n "$space" addr add "10.77.$r.$host/16" dev eth0; done
  for link in lo eth0; do ip -n "$space" link set $link up; done
  for end in near far; do $hub ip tuntap add "$end-$name" mode tap; done
  $hub ip link set "near-$name" up master "br-$name"
  $hub ip link set "far-$name" up master backbone
  # A packet passes two filters.
  local faults="-d $((${TRIP_MS:-80} / 4)) -l $(awk "BEGIN { print ${LOSS_PERCENT:-0} / 2 }")"
  $hub vde_switch --daemon --hub --tap "near-$name" --sock "$TMPDIR/$name" </dev/null
  $hub setsid -f sh -c "sleep infinity | wirefilter -v $TMPDIR/$name:tap://far-$name $faults" </dev/null >/dev/null 2>&1
}

kill_all_in() { ip netns pids "$1" 2>/dev/null | xargs -r kill -9 2>/dev/null || true; }

remove() {
  for space in "$REGIONS_NET"{,-eu,-us,-ap}; do
    kill_all_in "$space"
    ip netns del "$space" 2>/dev/null || true
  done
  rm -rf "$TMPDIR"
}

run() {
  if [ "$(id -u)" != 0 ] || ! type ip vde_switch wirefilter >/dev/null; then
    echo "Regions need root, and: apt-get install iproute2 vde-switch vde-wirefilter" >&2
    exit 1
  fi
  TMPDIR=$(mktemp -d)
  export TMPDIR REGIONS_NET=rivulet-$$ NO_PROXY='*' no_proxy='*'
  trap remove EXIT
  ip netns add "$REGIONS_NET"
  # Otherwise each bridge answers for the others' addresses too, the far way round.
  ip netns exec "$REGIONS_NET" sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
  ip -n "$REGIONS_NET" link set lo up
  ip -n "$REGIONS_NET" link add backbone up type bridge
  add_region eu 1
  add_region us 2
  add_region ap 3
  ip netns exec "$REGIONS_NET" "$@"
}

case ${1:-} in
run) run "${@:2}" ;;
in) exec ip netns exec "$REGIONS_NET-$2" "${@:3}" ;;
cut) ip -n "$REGIONS_NET" link set "far-$2" nomaster ;;
heal) ip -n "$REGIONS_NET" link set "far-$2" master backbone ;;
# The link first, so that nobody hears a connection end.
burn) ip -n "$REGIONS_NET" link set "veth-$2" nomaster && kill_all_in "$REGIONS_NET-$2" ;;
*) sed -n '2,6s/^# \?//p' "$0" >&2 && exit 2 ;;
esac
