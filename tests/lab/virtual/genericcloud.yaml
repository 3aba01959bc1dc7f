# The packages of Debian 12's official `genericcloud` image, according to the project debian-cloud-images.
# The recipe includes a kernel, so the lab boots it as a virtual machine.
suite: bookworm
architecture: amd64
packages: [
  apparmor, apt-listchanges, apt-utils, bash-completion, bind9-host, ca-certificates, cloud-guest-utils, cloud-init,
  cloud-initramfs-growroot, curl, ethtool, grub-cloud-amd64, init, iptables, iputils-ping, less, libnss-myhostname,
  libpam-systemd, linux-image-cloud-amd64, man-db, manpages, nano, netbase, netplan.io, openssh-server, pciutils,
  polkitd, psmisc, reportbug, screen, socat, ssh-import-id, sudo, systemd-resolved, systemd-timesyncd, tcpdump,
  traceroute, unattended-upgrades, uuid-runtime, vim, vim-tiny, whiptail, xz-utils, zstd,
]
