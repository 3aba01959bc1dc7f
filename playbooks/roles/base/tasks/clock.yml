---
# The host's time is compared with the controller's before and after the call. It is wrong only if it is off against both,
# so a slow controller causes no false alarm. `changed_when` is evaluated when the result arrives, an assertion much later.
# The task uses `raw`, because transferring a module would take longer than the measurement.
- name: Compare the clocks
  ansible.builtin.raw: date "+%s.%N {{ now().timestamp() }}"
  register: base_clock
  changed_when: base_ahead - now().timestamp() >= base_clock_limit_seconds or base_ahead - base_before <= -base_clock_limit_seconds
  check_mode: false
  vars:
    base_ahead: "{{ base_clock.stdout.split()[0] | float }}"
    base_before: "{{ base_clock.stdout.split()[1] | float }}"
- name: Refuse a wrong clock
  ansible.builtin.assert:
    that: base_clock is not changed
    quiet: true
    fail_msg: >-
      the clock of {{ base_host }} is about {{ '%+.0f' | format(base_ahead | float - base_before | float) }} s off the
      controller's (limit {{ base_clock_limit_seconds }} s), and certificates and elections need the right time: set it
      on the host with 'chronyc makestep' or 'date -s', or the controller's if that one is wrong, then run this again
  vars:
    base_ahead: "{{ base_clock.stdout.split()[0] }}"
    base_before: "{{ base_clock.stdout.split()[1] }}"
