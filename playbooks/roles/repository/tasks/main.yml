---
- name: Configure the host names and TLS certificates that the repository needs
  ansible.builtin.import_role:
    name: base
    tasks_from: identity
- name: Write the bundle's checksums and the server settings
  govcloud_host:
    folders: [{path: "{{ repository_home }}"}]
    files: "{{ repository_files }}"
# Checksums every file, so partial or corrupt files are copied again. The current bundle is served meanwhile.
- name: Find the missing and corrupt files of the bundle
  govcloud_run:
    argv: [/usr/local/lib/govcloud/gather_bundle.py, "{{ repository_home }}", "{{ repository_name }}"]
  register: repository_gathered
  changed_when: false
- name: Copy the missing files
  when: repository_missing | length > 0
  block:
    - name: Create a temporary tar file on the controller
      ansible.builtin.tempfile:
        suffix: .tar
      register: repository_parcel
      delegate_to: localhost
      become: false
    - name: Pack the missing files
      ansible.builtin.command:
        argv: [tar, --create, --file, "{{ repository_parcel.path }}", --verbatim-files-from, --files-from, "-"]
        chdir: "{{ repository_bundle }}"
        stdin: "{{ repository_missing | join('\n') }}"
      changed_when: true
      delegate_to: localhost
      become: false
    - name: Unpack the archive beside the current bundle
      ansible.builtin.unarchive:
        src: "{{ repository_parcel.path }}"
        dest: "{{ repository_home }}/{{ repository_name }}"
        owner: root
        group: root
        mode: u=rwX,go=rX
    - name: Verify the checksums of the new bundle
      ansible.builtin.command:
        cmd: sha256sum --check --quiet ../{{ repository_name }}.sums
        chdir: "{{ repository_home }}/{{ repository_name }}"
      changed_when: false
    - name: Flush the new bundle, so that a power cut cannot leave empty packages
      govcloud_run:
        argv: [sync, --file-system, "{{ repository_home }}"]
      changed_when: false
  always:
    - name: Remove the archive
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
    force: "{{ ansible_check_mode }}"  # A check run has not copied the new bundle.
- name: Install nginx from the bundle and start it
  govcloud_host:
    packages: [nginx-light]
    serve: {nginx: [/etc/nginx/nginx.conf, /etc/govcloud/tls]}
