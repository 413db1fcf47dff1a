# Sets up a global ensemble and its cells on machines that have the package. A further run changes
# nothing, except that it adds new machines and cells. Every ensemble must have a quorum.
#
#   ansible-playbook -i inventory.ini deployment.yml -e topod_create=true    # only the first time
#   ansible-playbook -i inventory.ini deployment.yml
#   ansible-playbook -i inventory.ini deployment.yml -e topod_package=$PWD/topod_VERSION.deb
#
# With topod_package, the playbook first installs that package, and restarts one member at a time.
# A reinstalled member fails with instructions, and is never replaced automatically.
- name: Package
  hosts: topod_global:topod_cells
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Install or upgrade
      when: topod_package is defined
      block:
        - name: Copy the package
          ansible.builtin.copy:
            src: '{{ topod_package }}'
            dest: /var/cache/topod.deb
            mode: '644'

        - name: Install it without a restart
          ansible.builtin.command: apt-get install -y /var/cache/topod.deb
          environment: {TOPOD_RESTART: 'no', LC_ALL: C.UTF-8}
          register: package
          changed_when: '"Setting up topod" in package.stdout'

        - name: Restart the member once that is safe
          ansible.builtin.command:
            cmd: topoctl member restart --if-upgraded -o json
            removes: /var/lib/topod/identity  # A new machine has no server yet.
          register: restart
          changed_when: restart.stdout.startswith('{') and (restart.stdout | from_json).changed

- name: Global ensemble
  hosts: topod_global[0]
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that each machine has one server
      ansible.builtin.assert:
        that: shared | length == 0
        quiet: true
        fail_msg: >-
          No server was created, because these machines are in both topod_global and topod_cells:
          {{ shared | join(', ') }}. This playbook sets up one server on each machine. Use separate
          machines, or run topoctl init and join with --instance, as cluster.md describes.
      vars:
        shared: '{{ groups.topod_global | intersect(groups.topod_cells | default([])) }}'

    - name: Create the first global server
      ansible.builtin.command: >-
        topoctl init --ensure -o json --deployment {{ topod_deployment | quote }}
        --address {{ inventory_hostname | quote }} --in-cell {{ cell | quote }}
        {{ '--create' if topod_create | default(false) | bool else '' }}
      register: server
      changed_when: server.rc == 0 and (server.stdout | from_json).changed

- name: Other members, and the cells
  hosts: topod_global[1:]:topod_cells
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars:
    members: >-
      {{ groups.topod_global if inventory_hostname in groups.topod_global else
         groups.topod_cells | map('extract', hostvars) | selectattr('cell', 'eq', cell)
         | map(attribute='inventory_hostname') | list }}
    creates_cell: '{{ inventory_hostname == members[0] }}'
    inviter: '{{ groups.topod_global[0] if creates_cell else members[0] }}'
  tasks:
    - name: Invite the machine, unless it is a member
      ansible.builtin.command: >-
        topoctl invite --ensure --minutes 10
        {% if creates_cell %} --new-cell {{ cell | quote }} --cell-servers {{ members | join(',') | quote }}
        {% else %} --for {{ inventory_hostname | quote }} {% endif %}
      delegate_to: '{{ inviter }}'
      register: invitation
      changed_when: invitation.stdout != ''
      failed_when: false
      no_log: true  # The output has the token.

    - name: Report a failed invitation
      ansible.builtin.fail:
        msg: '{{ invitation.stderr | default(invitation.msg) }}'
      when: invitation.rc != 0

    - name: Create the cell, or join
      ansible.builtin.command:
        cmd: >-
          topoctl {{ 'init --global' if creates_cell else 'join' }} {{ inviter | quote }}
          --ensure -o json --address {{ inventory_hostname | quote }} --in-cell {{ cell | quote }}
        stdin: '{{ invitation.stdout }}'
      register: server
      changed_when: server.rc == 0 and (server.stdout | from_json).changed
      failed_when: false
      no_log: true

    - name: Report a failed server
      ansible.builtin.fail:
        msg: '{{ server.stderr | default(server.msg) }}'
      when: server.rc != 0

- name: Check
  hosts: topod_global[0]
  gather_facts: false
  tasks:
    - name: Wait until all members serve
      ansible.builtin.command: topoctl status --cells --wait 60
      changed_when: false
