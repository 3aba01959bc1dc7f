---
- name: Install the data volume tools
  govcloud_host:
    host_package: true
    packages: [rsync, xfsprogs]
- name: Mount the data volume
  govcloud_run:
    # Shares its job with the data moves, so a move left by an interrupted deployment ends before any service is touched.
    job: data-disk
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/data_disk.py
      - place
      - "--volume={{ disk_volume }}"
      - "--path={{ disk_path }}"
      - "--size-gb={{ disk_gb }}"
      - "--units={{ disk_units | join(',') }}"
  register: disk_placed
  changed_when: "'changed' in disk_placed.stdout"
