---
- name: Generate a deployment id, so that other hosts do not retry a failed migration  # noqa: run-once[task]
  ansible.builtin.set_fact:
    application_deployment: "{{ now(utc=true).strftime('%Y%m%dT%H%M%S.%f') }}"
  run_once: true
- name: Install the program on new hosts, and prepare its update on the others
  govcloud_run:
    job: application
    argv: ["{{ application_command }}", prepare, "{{ application_deployment }}"]
  register: application_prepared
  changed_when: application_prepared is not failed and (application_prepared.stdout | from_json).changed
- name: Plan the host order of each application's rolling update  # noqa: run-once[task]
  ansible.builtin.set_fact:
    # Each application that has an update, with its hosts in order. New hosts come first, and are only waited for.
    application_queues: >-
      {% set plans = [] -%}
      {% for host in ansible_play_hosts if 'stdout' in hostvars[host].application_prepared -%}
      {% set plan = hostvars[host].application_prepared.stdout | from_json -%}
      {% set _ = plans.append(plan | combine({'host': host, 'name': hostvars[host].application_name})) -%}
      {% endfor -%}
      {% set queues = {} -%}
      {% for name, group in plans | rejectattr('next', 'equalto', 'none') | groupby('name') if 'update' in group | map(attribute='next') -%}
      {% set _ = queues.update({name: group | sort(attribute='rank,host') | map(attribute='host') | list}) -%}
      {% endfor -%}
      {{ queues }}
  run_once: true
- name: Update one instance of each application at a time
  ansible.builtin.include_tasks: update.yml
  loop: "{{ range(([0] + application_queues.values() | map('length') | list) | max) | list }}"
  loop_control: {loop_var: application_turn}
- name: Wait until the application is ready
  govcloud_run:
    job: application
    argv: ["{{ application_command }}", verify, "{{ application_deployment }}"]
  changed_when: false
  when: "'stdout' in application_prepared and (application_prepared.stdout | from_json).next != 'none'"
