---
- name: Update the next instance in the rolling update
  when: application_queues.get(application_name, [])[application_turn:][:1] == [inventory_hostname]
  block:
    - name: Stop the rolling update if another host has failed
      ansible.builtin.fail:
        msg: "[application-stopped] This host was not changed, because {{ application_failed_hosts | first }} failed."
      when:
        - application_failed_hosts | length > 0
        - (application_prepared.stdout | from_json).next == 'update'
    - name: Drain, update and start the instance
      govcloud_run:
        job: application
        argv: ["{{ application_command }}", update, "{{ application_deployment }}"]
      register: application_updated
      changed_when: application_updated is not failed and (application_updated.stdout | from_json).changed
