"""The default build of MySQL: conda-forge's packages of the server, the client and their libraries, with checksums."""

CHANNEL = "https://conda.anaconda.org/conda-forge/linux-64"
PACKAGES = {
    "icu-75.1-he02047a_0": "71e750d509f5fa3421087ba88ef9a7b9be11c53174af3aa4d06aff4c18b38e8e",
    "libabseil-20240116.2-cxx17_he02047a_1": "945396726cadae174a661ce006e3f74d71dbd719219faf7cc74696b267f7b0b5",
    "libedit-3.1.20260512-pl5321h373387f_0": "45301f14f4eb66da57cfaf2d265f3eeee73f8b07e99614ee3afc5b26eea91126",
    "libgcc-16.2.0-ha9f2e26_7": "e031634c3a928f9594eba868bc46ef5230d6571a364a0c63215b06c4563bfcea",
    "libprotobuf-4.25.3-hd5b35b9_1": "8b5e4e31ed93bf36fd14e9cf10cd3af78bb9184d0f1f87878b8d28c0374aa4dc",
    "libstdcxx-16.2.0-h934c35e_7": "fa7018298629fc429971fffd6ecba3d27a7b02e4e890d6a93ea01ffebe8cb745",
    "libzlib-1.3.2-h25fd6f3_3": "eb8a0db0aa570124f7d2a93d7c7f596e3390df5e047818d873baad32985fc736",
    "lz4-c-1.9.4-hcb278e6_0": "1b4c105a887f9b2041219d57036f72c4739ab9e9fe5a1486f094e58c76b31f5f",
    "mysql-client-8.4.2-ha479ceb_0": "1fe2a7364c2ce7af680fbd74d491eca7221016bf5da216769b0e1573a64edef3",
    "mysql-common-8.4.2-h70512c7_0": "b97e35332749df76d7c145e934ddd7f3585bebcd11d66accfc84b18c61197692",
    "mysql-server-8.4.2-hcd6732d_0": "f14c19c102e946f1711df7f4f7eb1a72699bdf3a2243befbd0b8d312c4ae708f",
    "ncurses-6.6-hdb14827_1": "5d46557214ed184381dafe835b7c94a474a1c3b307a08a250b1ea4779b44ffb3",
    "openssl-3.6.5-h781a0a9_0": "9c1533f1cf784f0e250919c0c9762d0b0e6bc727a79290ffb7cea1ceca1d038c",
    "zstd-1.5.7-hb78ec9c_7": "47d682b9f6d6ec9eb1a6e6c3e75ea6273e899e78fb7fc59f81d39745009fbc60",
}
