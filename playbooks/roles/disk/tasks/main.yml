---
- name: Install what puts data on a volume
  govcloud_host:
    packages: [rsync, xfsprogs]
    files:
      - path: /usr/local/lib/govcloud/disk_copy.py
        content: "{{ lookup('ansible.builtin.file', 'disk_copy.py', rstrip=false) }}"
      - path: /usr/local/lib/govcloud/data_disk.py
        mode: "0755"
        content: "{{ lookup('ansible.builtin.file', 'data_disk.py', rstrip=false) }}"
- name: Put the data on the volume
  govcloud_run:
    # The job of the data moves: a move that an interrupted deployment left running ends before any service is touched.
    job: data-disk
    argv:
      - /usr/bin/python3
      - /usr/local/lib/govcloud/data_disk.py
      - place
      - "--volume={{ disk_volume }}"
      - "--path={{ disk_path }}"
      - "--units={{ disk_units | join(',') }}"
  register: disk_placed
  changed_when: "'changed' in disk_placed.stdout"
