#!/usr/bin/env bash
# list.sh nfs|smb GATEWAY OTHER : exports the directory GATEWAY, and prints a client's listing of it while checkpoints are removed
# and added through OTHER, the same directory on another mount. Then copies the file 'sent' to the export, and back as 'received'.
# Run it in a scratch directory, in network, mount and pid namespaces of its own, whose end stops the servers.
set -eu
protocol=$1 gateway=$2 other=$3
ip link set lo up
mount -t tmpfs tmpfs /run

if [ "$protocol" = nfs ]; then
  cat > ganesha.conf << END
NFS_CORE_PARAM { Protocols = 4; Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false; }
NFSV4 { Graceless = true; RecoveryRoot = "$PWD/recovery"; Only_Numeric_Owners = true; }
NFS_KRB5 { Active_krb5 = false; }
EXPORT {
  Export_Id = 1; Path = "$gateway"; Pseudo = /train; SecType = sys; Squash = none;
  FSAL { Name = VFS; }
  CLIENT { Clients = 127.0.0.0/8; Access_Type = RW; }
}
END
  ganesha.nfsd -F -f ganesha.conf -L STDERR -p "$PWD/ganesha.pid" >&2 &
  list() { nfs-ls 'nfs://127.0.0.1/train?version=4'; }
  copy() { nfs-cp sent 'nfs://127.0.0.1/train/sent?version=4' && nfs-cp 'nfs://127.0.0.1/train/sent?version=4' received; }
  is_ready() { nfs-ls 'nfs://127.0.0.1/?version=4'; }
else
  {
    printf '%s\n' '[global]' 'interfaces = 127.0.0.1' 'map to guest = bad user' 'load printers = no' 'smb2 max trans = 65536'
    printf '%s = /run\n' 'private dir' 'lock directory' 'state directory' 'cache directory' 'pid directory' 'ncalrpc dir'
    printf '%s\n' '[train]' "path = $gateway" 'read only = no' 'guest ok = yes' 'force user = root'
  } > smb.conf
  smbd --foreground --debug-stdout -l "$PWD" -s "$PWD/smb.conf" >&2 &
  client() { smbclient -s smb.conf -N -t 120 //127.0.0.1/train -c "$1"; }
  list() { client ls; }
  copy() { client 'put sent; get sent received'; }
  is_ready() { client pwd; }
fi
until is_ready &> ready.log; do
  [ $SECONDS -lt 40 ] || { cat ready.log >&2; exit 1; }
  sleep 0.2
done

{
  for file in "$other"/checkpoint-*; do rm "$file"; done
  for number in {1..500}; do [ -e listed ] || { touch "$other/added-$number"; sleep 0.02; }; done
} &
while [ -e "$other/checkpoint-0001" ]; do sleep 0.01; done
# nfs-ganesha fails a listing if a file is removed between its getdents(2) and its stat(2), also on a local disk.
until list > listing; do
  cat listing >&2
  grep -qE 'NFS4ERR_(NOENT|STALE)' listing && [ $SECONDS -lt 100 ] || exit 1
done
touch listed
cat listing
wait $!
copy >&2
