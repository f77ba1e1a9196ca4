#!/bin/sh
# The baseline for `up`: installs etcd on one machine after the other, with one SSH connection to each.
# Usage: ssh-deploy.sh TARBALL_URL SHA256 PKI_FOLDER NAME=ADDRESS...
set -eu
url=$1 sha256=$2 pki=$3
shift 3

remote() {
  ssh -o ControlMaster=auto -o ControlPath="$TMPDIR/%C" -o ControlPersist=60 "admin@${member#*=}" "sudo sh -ec '$1'"
}

curl --fail --silent --show-error --output etcd.tar.gz "$url"
cluster=
for member; do cluster="$cluster,${member%=*}=https://${member#*=}:2380"; done

for member; do
  name=${member%=*} address=${member#*=}
  remote "
    cat >etcd.tar.gz
    echo $sha256 etcd.tar.gz | sha256sum --check
    tar -xzf etcd.tar.gz --strip-components=1 -C /usr/local/bin
    rm etcd.tar.gz
    useradd --system etcd
    install -d -m 0700 -o etcd /var/lib/etcd/data /etc/etcd/tls" <etcd.tar.gz
  tar -c -C "$pki" client-ca.crt peer-ca.crt -C "members/$name" . |
    remote "tar -x -C /etc/etcd/tls; chown -R etcd /etc/etcd/tls"
  remote "cat >/etc/systemd/system/etcd.service; systemctl enable --now --no-block etcd" <<END
[Service]
Type=notify
User=etcd
WorkingDirectory=/etc/etcd/tls
ExecStart=/usr/local/bin/etcd --name $name --data-dir /var/lib/etcd/data --initial-cluster ${cluster#,} \
  --listen-client-urls https://$address:2379 --advertise-client-urls https://$address:2379 \
  --listen-peer-urls https://$address:2380 --initial-advertise-peer-urls https://$address:2380 \
  --client-cert-auth --trusted-ca-file client-ca.crt --cert-file server.crt --key-file server.key \
  --peer-client-cert-auth --peer-trusted-ca-file peer-ca.crt --peer-cert-file peer.crt --peer-key-file peer.key
[Install]
WantedBy=multi-user.target
END
done

# This waits until each member serves clients.
for member; do remote "systemctl start etcd"; done
