---
- name: Names and certificates, without which it cannot serve
  ansible.builtin.import_role:
    name: base
    tasks_from: identity
- name: Say what the bundle holds and how it is served
  govcloud_host:
    folders: [{path: "{{ repository_home }}"}]
    files: "{{ repository_files }}"
# Reads every file: half a copy, or a file that the disk has spoilt, is copied again. What is served stays until then.
- name: Compare with what is there
  ansible.builtin.script:
    cmd: gather.py {{ repository_home }} {{ repository_name }}
    executable: /usr/bin/python3
  register: repository_gathered
  changed_when: false
- name: Copy what is missing
  when: repository_missing | length > 0
  block:
    - name: Make room for the parcel
      ansible.builtin.tempfile:
        suffix: .tar
      register: repository_parcel
      delegate_to: localhost
      become: false
    - name: Pack what is missing
      ansible.builtin.command:
        argv: [tar, --create, --file, "{{ repository_parcel.path }}", --verbatim-files-from, --files-from, "-"]
        chdir: "{{ repository_bundle }}"
        stdin: "{{ repository_missing | join('\n') }}"
      changed_when: true
      delegate_to: localhost
      become: false
    - name: Unpack it beside what is served
      ansible.builtin.unarchive:
        src: "{{ repository_parcel.path }}"
        dest: "{{ repository_home }}/{{ repository_name }}"
        owner: root
        group: root
        mode: u=rwX,go=rX
    - name: Check the copy
      ansible.builtin.command:
        cmd: sha256sum --check --quiet ../{{ repository_name }}.sums
        chdir: "{{ repository_home }}/{{ repository_name }}"
      changed_when: false
  always:
    - name: Remove the parcel
      ansible.builtin.file:
        path: "{{ repository_parcel.path }}"
        state: absent
      delegate_to: localhost
      become: false
- name: Switch to the new bundle
  ansible.builtin.file:
    src: "{{ repository_name }}"
    dest: "{{ repository_home }}/bundle"
    state: link
- name: Install nginx from the copy, and serve
  govcloud_host:
    packages: [nginx-light]
    serve: {nginx: [/etc/nginx/nginx.conf, /etc/govcloud/tls]}
